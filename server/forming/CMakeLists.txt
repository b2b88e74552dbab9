conclave_library(conclave_joiner
  SOURCES caller_check.cc data_marks.cc joiner.cc member_locator.cc rollback_guard.cc start_check.cc stored_membership.cc
  DEPS conclave_base conclave_bootstrap conclave_peer_protos conclave_stages fmt::fmt)

conclave_library(conclave_forming
  SOURCES bootstrap_from.cc socket_join_transport.cc waiting_node.cc own_host.cc
  DEPS conclave_http2 conclave_joiner conclave_logging conclave_metrics conclave_net conclave_peer conclave_restore nlohmann_json::nlohmann_json)
