# The checkers of histories: plain C++, for simulated and real clusters alike.
conclave_library(conclave_checker
  SOURCES
    bank.cc config_rules.cc dependency_graph.cc durability.cc key_versions.cc lease_rules.cc register_search.cc request_replay.cc
    revision_matching.cc revision_oracle.cc zookeeper/model.cc permission_state.cc verdict.cc zookeeper/stored_change.cc permission_rules.cc
  APART exactly_once.cc kv_history.cc watch_rules.cc
  APART deployment_rules.cc lock_rules.cc raise_rules.cc
  APART
    linearizability.cc list_order.cc register_anomalies.cc zookeeper/notifications.cc zookeeper/replay.cc zookeeper/rules.cc transactions.cc
    zookeeper/history.cc
  APART register_operation.cc
  DEPS
    conclave_base conclave_kv_oracle_rules conclave_kv_tree_wire conclave_protos absl::flat_hash_map absl::flat_hash_set absl::inlined_vector fmt::fmt
    nlohmann_json::nlohmann_json)

conclave_test(checker_test
  SOURCES linearizability_test.cc verdict_test.cc bank_mutators_test.cc permission_rules_test.cc
  APART exactly_once_test.cc valid_histories.cc bank_test.cc register_mutators_test.cc zookeeper/rules_test.cc
  APART transaction_mutators_test.cc transactions_test.cc
  DEPS conclave_checker
  ONE_THREAD)
conclave_test(checker_etcd_test
  SOURCES
    config_rules_test.cc
    generated_history.cc
    generated_history_test.cc
    generated_watchers.cc
    kv_history_test.cc
    raise_rules_test.cc
    revision_damage_test.cc
    watch_damage_test.cc
    watch_rules_test.cc
  APART lease_damage_test.cc revision_oracle_test.cc
  DEPS conclave_checker conclave_kvstore conclave_kv_store_oracle
  ONE_THREAD)
