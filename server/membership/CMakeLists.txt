# What a running member does for the membership of its cluster.
conclave_library(conclave_membership
  SOURCES leader/autopilot.cc leader/autopilot_rules.cc leader/member_keeper.cc leader/reconfiguration_check.cc peer_features.cc
  DEPS conclave_bootstrap conclave_config conclave_peer_protos conclave_stages fmt::fmt)
conclave_test(membership_test
  SOURCES leader/autopilot_rules_test.cc leader/autopilot_test.cc leader/member_keeper_test.cc leader/reconfiguration_check_test.cc
  DEPS conclave_api_testing ONE_THREAD)

add_subdirectory(startup)
