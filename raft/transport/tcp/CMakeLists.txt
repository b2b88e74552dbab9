conclave_library(conclave_peer
  SOURCES
    call_table.cc frame.cc guest_call.cc handshake.cc peer_link.cc peer_network.cc peer_session.cc peer_stream.cc
  DEPS conclave_base conclave_net conclave_raft_transport absl::any_invocable absl::status absl::statusor
    fmt::fmt)
# The unit tests of the pieces, and the network over loopback.
conclave_test(conclave_peer_test
  SOURCES call_table_test.cc frame_test.cc handshake_test.cc
  APART testing/peer_link_tls_test.cc testing/peer_network_calls_test.cc testing/peer_network_hostile_test.cc
    testing/peer_network_members_test.cc peer_network_test.cc testing/peer_network_congestion_test.cc testing/peer_test_members.cc
  DEPS conclave_peer ONE_THREAD)
