# Each way in which users get Conclave. Most of the time goes into the subproject, which builds the client without optimisation.
if(TARGET conclavectl AND NOT CONCLAVE_SANITIZE)
  foreach(way IN ITEMS prefix subproject debian)
    conclave_script_test(packaging_${way} LABELS e2e slow full packaging COMMAND run.py --build ${PROJECT_BINARY_DIR} ${way})
  endforeach()
endif()

# The tests build it themselves; this is for the linters.
add_executable(packaging_example EXCLUDE_FROM_ALL example/leader.cc)
target_link_libraries(packaging_example PRIVATE conclave::client)
