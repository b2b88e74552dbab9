# It compiles the test kit's Cluster itself, so that a sanitizer build needs none of the server's libraries.
conclave_program(conclave-client-stress
  SOURCES
    actor.cc audit.cc client_scenarios.cc config_scenarios.cc failures.cc holding.cc key_scenarios.cc lock_scenarios.cc replica.cc
    session_scenarios.cc stress_main.cc timers.cc watch_scenarios.cc ${PROJECT_SOURCE_DIR}/jepsen-style-tests/tools/testkit/cluster_process.cc
  DEPS conclave_client_library)
target_compile_options(conclave-client-stress PRIVATE ${CONCLAVE_UNOPTIMISED_OPTIONS})

# Under a sanitizer, the caller's CONCLAVE_CLUSTER_PROGRAM names the programs of a build without one.
set(environment ${CONCLAVE_SANITIZER_ENVIRONMENT})
# gRPC calls OpenSSL under locks that the thread sanitizer cannot see (cmake/tsan.supp). Only this test ignores OpenSSL, so that the
# server's own use of it stays checked.
set(common "${PROJECT_SOURCE_DIR}/cmake/tsan.supp")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${common}")
file(READ "${common}" suppressions)
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/tsan.supp" "${suppressions}called_from_lib:libssl.so\ncalled_from_lib:libcrypto.so\n")
string(REPLACE "${common}" "${CMAKE_CURRENT_BINARY_DIR}/tsan.supp" environment "${environment}")
if(NOT CONCLAVE_SANITIZE)
  set(environment "CONCLAVE_CLUSTER_PROGRAM=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/conclave-cluster")
endif()
conclave_add_test(client_stress LABELS e2e load ENVIRONMENT ${environment} COMMAND conclave-client-stress)
