# The test kit for C++ (client/include/conclave/testing): a store within a test, and clusters of real processes.
conclave_library(conclave_testing_kit
  SOURCES cluster.cc cluster_process.cc fake.cc fake_environment.cc fake_store.cc jumping_lane.cc local_call.cc local_network.cc lone_member.cc
  DEPS conclave_api conclave_client_library conclave_kvstore conclave_raft_transport conclave_raft_wal conclave_rpc conclave_stages nlohmann_json::nlohmann_json)
conclave_test(testing_kit_test
  SOURCES client_futures_test.cc client_keys_test.cc cluster_test.cc fake_classes_test.cc fake_test.cc jumping_lane_test.cc semaphore_marker_test.cc
    check_fence_test.cc put_with_ttl_test.cc
  DEPS conclave_testing_kit
  SLOW_UNDER_TSAN)
