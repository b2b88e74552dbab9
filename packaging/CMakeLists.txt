# The tests build it themselves; this is for the linters.
add_executable(packaging_example EXCLUDE_FROM_ALL example/leader.cc)
target_link_libraries(packaging_example PRIVATE conclave::client)

# Programs that were written against released interfaces. From 437198c on, they link the libraries that are installed, so a
# function that libconclave.so no longer exports fails here too.
if(NOT CONCLAVE_SANITIZE)
  set(released "${PROJECT_SOURCE_DIR}/jepsen-style-tests/e2e/compat/released")
  add_executable(released-52b0e14 "${released}/52b0e14/program.cc")
  target_link_libraries(released-52b0e14 PRIVATE conclave_client)
  add_executable(released-437198c
    "${released}/437198c/config.cc" "${released}/437198c/keys.cc" "${released}/437198c/program.cc" "${released}/437198c/recipes.cc")
  add_executable(released-0a9ce963 "${released}/0a9ce963/program.cc")
  set(programs released-52b0e14)
  foreach(release IN ITEMS 437198c 0a9ce963)
    target_link_libraries(released-${release} PRIVATE conclave_client_headers conclave_shared)
    add_executable(released-${release}-kit "${released}/${release}/kit_program.cc")
    target_link_libraries(released-${release}-kit PRIVATE conclave_client_headers "${testing_library}" conclave_shared ${CONCLAVE_TESTING_LINKS})
    add_dependencies(released-${release}-kit conclave_testing_library)
    list(APPEND programs released-${release} released-${release}-kit)
  endforeach()
  foreach(program IN LISTS programs)
    target_include_directories(${program} PRIVATE "${PROJECT_SOURCE_DIR}")
    target_compile_options(${program} PRIVATE ${CONCLAVE_UNOPTIMISED_OPTIONS})
    conclave_join_sources(${program})
    add_dependencies(system_tests ${program})
  endforeach()
endif()
