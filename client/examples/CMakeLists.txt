# Example programs, which `client/examples/show` and `show-config` run. The snippets hold the code that the guides show.
foreach(example IN ITEMS leader worker registry limits snippets config_snippets election_snippets)
  add_executable(${example} ${example}.cc)
  target_link_libraries(${example} PRIVATE conclave_client_library)
  set_target_properties(${example} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin/examples")
  if(TARGET system_tests)
    add_dependencies(system_tests ${example})
  endif()
endforeach()

# Examples of the test kit: the code of docs/guides/unit-tests.md, and a service with its test.
add_executable(testing_snippets testing_snippets.cc)
target_link_libraries(testing_snippets PRIVATE conclave_testing_kit)
set_target_properties(testing_snippets PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin/examples")
add_dependencies(system_tests testing_snippets)
conclave_add_test(testing_snippets LABELS e2e NEEDS conclave conclave-links conclave_faults
  ENVIRONMENT "CONCLAVE_CLUSTER_PROGRAM=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/conclave-cluster"
  COMMAND testing_snippets --cluster)
conclave_test(backups_test SOURCES backups_test.cc DEPS conclave_testing_kit SLOW_UNDER_TSAN)
