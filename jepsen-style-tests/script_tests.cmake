# Gives CTest the tests that are written in Python. e2e/catalogue.py declares them, and cmake/tests.cmake explains their labels.

# The interpreter whose packages scripts/install-deps installs: that of CMAKE_PREFIX_PATH or the system, before any other on PATH.
find_program(CONCLAVE_PYTHON NAMES python3 HINTS /usr/bin)
if(NOT CONCLAVE_PYTHON)
  return()
endif()

block()
  set(e2e "${CMAKE_CURRENT_SOURCE_DIR}/e2e")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${e2e}/catalogue.py" "${e2e}/runner.py")
  execute_process(COMMAND ${CONCLAVE_PYTHON} "${e2e}" --list-for-cmake
    OUTPUT_VARIABLE lines OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" lines "${lines}")
  foreach(line IN LISTS lines)
    string(REPLACE " " ";" declaration "${line}")
    list(POP_FRONT declaration name)
    list(TRANSFORM declaration REPLACE "^examples/" "")  # from the files after NEEDS to their targets
    list(TRANSFORM declaration REPLACE "^lib(.+)\\.so$" "\\1")
    if(NOT (CONCLAVE_SANITIZE AND "packaging" IN_LIST declaration))  # users' programs cannot link a sanitized library
      conclave_add_test(${name} ${declaration} COMMAND ${CONCLAVE_PYTHON} "${e2e}" --bin "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" ${name})
    endif()
  endforeach()
  if(CONCLAVE_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # The runtime must precede the preloaded fault library. And as a shared library beside ASan, UBSan ignores the option log_path.
    target_link_options(conclave PRIVATE -static-libasan -static-libubsan -static-libtsan)
    conclave_add_test(sanitized_server LABELS e2e full alone ENVIRONMENT ${CONCLAVE_SANITIZER_ENVIRONMENT} PYTHONDONTWRITEBYTECODE=1
      COMMAND ${CONCLAVE_PYTHON} "${e2e}" --bin "${PROJECT_SOURCE_DIR}/build/release/bin" --server $<TARGET_FILE:conclave> sanitized_server)
  endif()
endblock()
