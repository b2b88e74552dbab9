conclave_library(conclave_new_cluster SOURCES new_cluster.cc DEPS conclave_stages)

conclave_library(conclave_joining SOURCES joining.cc DEPS conclave_bootstrap conclave_config conclave_peer_protos fmt::fmt)
conclave_test(joining_test SOURCES joining_test.cc DEPS conclave_joining ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(joining_seeded_bugs_test SOURCES joining_seeded_bugs_test.cc DEPS conclave_joining_sim ONE_THREAD)

conclave_library(conclave_join SOURCES join.cc DEPS conclave_joining conclave_logging conclave_net conclave_peer)
conclave_test(conclave_join_test SOURCES join_test.cc DEPS conclave_join SLOW_UNDER_TSAN)

conclave_library(conclave_joiner
  SOURCES caller_check.cc copy_cleaner.cc data_marks.cc history_guard.cc history_rules.cc joiner.cc member_locator.cc
    start_check.cc stored_membership.cc
  DEPS conclave_base conclave_bootstrap conclave_joining conclave_peer_protos conclave_stages fmt::fmt)
conclave_test(history_rules_test SOURCES history_rules_test.cc DEPS conclave_joiner ONE_THREAD)

conclave_library(conclave_forming
  SOURCES recover_check.cc socket_join_transport.cc waiting_node.cc own_host.cc
  DEPS conclave_bootstrap_from conclave_http2 conclave_joiner conclave_logging conclave_metrics conclave_net conclave_peer
    nlohmann_json::nlohmann_json)
