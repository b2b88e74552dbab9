conclave_library(conclave_limits
  SOURCES
    limit_rules.cc limited_methods.cc limits_file.cc printable.cc quota_text.cc rate_limits.cc
    request_elements.cc rule_counts.cc sliding_window.cc
  DEPS
    conclave_base conclave_config conclave_kv_common conclave_kv_ip conclave_kv_tree_wire conclave_protos absl::flat_hash_map absl::inlined_vector absl::status absl::statusor
    absl::strings fmt::fmt
  OWN yaml-cpp)

conclave_library(conclave_quotas SOURCES election_reserve.cc prefix_quotas.cc DEPS conclave_limits conclave_stages)

conclave_test(limits_test
  SOURCES limit_rules_test.cc limits_file_test.cc rate_limits_test.cc request_elements_test.cc
  DEPS conclave_limits
  ONE_THREAD)
