# The test kit as users link it, conclave::testing: one static library beside either form of the client.

conclave_collect_objects(conclave_testing_kit testing_targets)
# The client is libconclave's, but for what servers are made of, too.
conclave_collect_objects(conclave_api server_targets)
set(testing_parts "")
set(CONCLAVE_TESTING_LINKS protobuf fmt leveldb yaml yaml-cpp pcre2-8 re2 crypto crypt resolv)
foreach(target IN LISTS testing_targets)
  get_target_property(type ${target} TYPE)
  get_target_property(folder ${target} SOURCE_DIR)
  if(type STREQUAL STATIC_LIBRARY AND NOT target STREQUAL conclave_testing_kit
     AND (target IN_LIST server_targets OR NOT folder MATCHES "^${PROJECT_SOURCE_DIR}/client(/|$)"))
    list(APPEND testing_parts $<TARGET_FILE:${target}>)
  endif()
  get_target_property(links ${target} LINK_LIBRARIES)
  list(FILTER links INCLUDE REGEX "^absl::")
  list(APPEND CONCLAVE_TESTING_LINKS ${links})
endforeach()
list(REMOVE_DUPLICATES CONCLAVE_TESTING_LINKS)

set(testing_library "${PROJECT_BINARY_DIR}/lib/libconclave-testing.a")
set(join "${PROJECT_SOURCE_DIR}/packaging/join_testing_library")
# How callbacks run is no part of the client's interface.
set(callbacks "$<FILTER:$<TARGET_OBJECTS:conclave_client_threads_same>,INCLUDE,/(unity_)?callbacks[._]>")
add_custom_command(
  OUTPUT "${testing_library}"
  COMMAND "${CMAKE_COMMAND}" -E env "CXX=${CMAKE_CXX_COMPILER}"
    "${join}" "${testing_library}" $<TARGET_FILE:conclave_testing_kit> "${callbacks}" -- ${testing_parts}
  DEPENDS "${join}" conclave_testing_kit conclave_client_threads ${testing_parts}
  COMMENT "Joining the test kit"
  COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(conclave_testing_library DEPENDS "${testing_library}")
