conclave_library(conclave_bootstrap
  SOURCES data_dir.cc history_file.cc identity.cc kept_copies.cc last_members.cc srv_discovery.cc srv_records.cc
  DEPS conclave_base conclave_commit_marks conclave_config conclave_peer_protos absl::status absl::statusor fmt::fmt
  OWN nlohmann_json::nlohmann_json OpenSSL::Crypto resolv)

conclave_test(bootstrap_test SOURCES data_dir_test.cc identity_test.cc last_members_test.cc DEPS conclave_bootstrap ONE_THREAD)
conclave_test(srv_discovery_test SOURCES srv_discovery_test.cc DEPS conclave_bootstrap SLOW_UNDER_TSAN)
