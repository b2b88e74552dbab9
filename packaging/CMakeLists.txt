# The tests build it themselves; this is for the linters.
add_executable(packaging_example EXCLUDE_FROM_ALL example/leader.cc)
target_link_libraries(packaging_example PRIVATE conclave::client)

# Programs that were written against released interfaces. Those of 437198c link the libraries that are installed, so a function
# that libconclave.so no longer exports fails here too.
if(NOT CONCLAVE_SANITIZE)
  set(released "${PROJECT_SOURCE_DIR}/jepsen-style-tests/e2e/compat/released")
  add_executable(released-52b0e14 "${released}/52b0e14/program.cc")
  target_link_libraries(released-52b0e14 PRIVATE conclave_client)
  add_executable(released-437198c
    "${released}/437198c/config.cc" "${released}/437198c/keys.cc" "${released}/437198c/program.cc" "${released}/437198c/recipes.cc")
  target_link_libraries(released-437198c PRIVATE conclave_client_headers conclave_shared)
  add_executable(released-437198c-kit "${released}/437198c/kit_program.cc")
  target_link_libraries(released-437198c-kit PRIVATE conclave_client_headers "${testing_library}" conclave_shared ${CONCLAVE_TESTING_LINKS})
  add_dependencies(released-437198c-kit conclave_testing_library)
  foreach(program IN ITEMS released-52b0e14 released-437198c released-437198c-kit)
    target_include_directories(${program} PRIVATE "${PROJECT_SOURCE_DIR}")
    target_compile_options(${program} PRIVATE ${CONCLAVE_UNOPTIMISED_OPTIONS})
    conclave_join_sources(${program} 12)
    add_dependencies(system_tests ${program})
  endforeach()
endif()
