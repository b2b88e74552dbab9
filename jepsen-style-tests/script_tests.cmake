# Gives CTest the tests that are written in Python. e2e/catalogue.py declares them, and cmake/tests.cmake explains their labels.

# The interpreter whose Debian packages `scripts/install-deps --tests` installs. A machine that only builds and runs Conclave needs none.
find_program(CONCLAVE_PYTHON NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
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
endblock()
