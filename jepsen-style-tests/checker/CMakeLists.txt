# The checkers of histories: plain C++, for simulated and real clusters alike.
conclave_library(conclave_checker
  SOURCES
    bank.cc
    config_rules.cc
    dependency_graph.cc
    durability.cc
    exactly_once.cc
    key_versions.cc
    kv_history.cc
    lease_rules.cc
    linearizability.cc
    list_order.cc
    lock_rules.cc
    register_anomalies.cc
    register_operation.cc
    register_search.cc
    request_replay.cc
    revision_matching.cc
    revision_oracle.cc
    transactions.cc
    verdict.cc
    watch_rules.cc
    zookeeper/history.cc
    zookeeper/model.cc
    zookeeper/notifications.cc
    zookeeper/replay.cc
    zookeeper/rules.cc
    zookeeper/stored_change.cc
  APART permission_rules.cc permission_state.cc
  DEPS
    conclave_base conclave_kv_oracle_rules conclave_kv_tree_wire conclave_protos absl::flat_hash_map absl::flat_hash_set absl::inlined_vector fmt::fmt
    nlohmann_json::nlohmann_json)

conclave_test(checker_test
  SOURCES
    exactly_once_test.cc
    linearizability_test.cc
    valid_histories.cc
    verdict_test.cc
  APART bank_test.cc bank_mutators_test.cc permission_rules_test.cc register_mutators_test.cc transaction_mutators_test.cc transactions_test.cc
  DEPS conclave_checker
  ONE_THREAD)
conclave_test(checker_etcd_test
  SOURCES
    config_rules_test.cc
    generated_history.cc
    generated_history_test.cc
    generated_watchers.cc
    kv_history_test.cc
    revision_damage_test.cc
    watch_damage_test.cc
    watch_rules_test.cc
  APART lease_damage_test.cc revision_oracle_test.cc
  DEPS conclave_checker conclave_kvstore conclave_kv_store_oracle
  ONE_THREAD)
conclave_test(checker_zookeeper_test SOURCES zookeeper/rules_test.cc DEPS conclave_checker ONE_THREAD)
