conclave_library(conclave_lanes
  SOURCES call_relay.cc io_lanes.cc relayed_call.cc
  DEPS conclave_http2 conclave_net conclave_rpc absl::flat_hash_map fmt::fmt)

# Clients see no difference: the tests of server/http2 and server/gateway, and how lanes differ from it.
set(tests ../http2/testing/conformance_test.cc ../http2/testing/connection_limits_test.cc ../http2/testing/flow_control_test.cc ../http2/testing/grpc_call_test.cc ../http2/http1_test.cc
  ../http2/testing/shutdown_test.cc ../http2/testing/test_client.cc ../http2/testing/unfinished_requests_test.cc relayed_test_lane.cc ../gateway/gateway_test.cc ../gateway/json_socket_test.cc)
conclave_test(lanes_test SOURCES ${tests} relayed_call_test.cc DEPS conclave_gateway conclave_lanes ONE_THREAD)
conclave_test(io_lanes_test SOURCES ../http2/testing/test_client.cc io_lanes_test.cc mailbox_test.cc relayed_test_lane.cc DEPS conclave_lanes)
# The same code with the bugs that can be switched on.
conclave_test(lanes_seeded_bugs_test
  SOURCES ../http2/testing/test_client.cc lanes_seeded_bugs_test.cc relayed_test_lane.cc
  DEPS conclave_lanes_sim
  ONE_THREAD)
