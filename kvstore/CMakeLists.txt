conclave_library(conclave_kv_ip SOURCES ip_network.cc DEPS absl::status absl::statusor fmt::fmt)
conclave_library(conclave_kv_common
  SOURCES errors.cc command.cc command_check.cc kv_encoding.cc request_identity.cc
  DEPS conclave_base conclave_kv_tree_wire conclave_protos absl::status absl::statusor fmt::fmt)

conclave_library(conclave_kvstore
  SOURCES
    alarms.cc apply_command.cc apply_tree.cc chain.cc judge_command.cc large_command.cc members.cc mvcc_store.cc restored_revision.cc
    revision_clock.cc
    result_table.cc store_state.cc validate.cc
  DEPS conclave_kv_auth conclave_kv_common conclave_kv_engine conclave_kv_lease conclave_kv_mvcc conclave_kv_tree conclave_kv_watch)
conclave_library(conclave_kv_oracle_rules
  SOURCES testing/oracle_rules.cc
  DEPS conclave_protos)
conclave_library(conclave_kv_store_oracle
  SOURCES testing/kept_history.cc testing/store_oracle.cc
  DEPS conclave_kv_common conclave_kv_mvcc conclave_kv_oracle_rules)
conclave_test(conclave_kvstore_test
  SOURCES
    testing/adopt_test.cc chain_test.cc testing/compaction_test.cc judge_command_test.cc testing/key_layout_test.cc kv_encoding_test.cc
    mvcc_store_test.cc result_table_test.cc testing/store_crash_test.cc testing/store_model_test.cc testing/txn_test.cc
    testing/large_values_test.cc testing/loaded_engine_test.cc testing/range_view_test.cc testing/usage_test.cc errors_test.cc
    command_check_test.cc command_test.cc request_identity_test.cc
  APART members_test.cc testing/range_test.cc validate_test.cc
  APART testing/raise_test.cc testing/txn_read_test.cc
  DEPS conclave_kvstore conclave_kv_store_oracle SLOW_UNDER_TSAN LABELS unit main)
conclave_test(kv_large_command_test SOURCES large_command_test.cc testing/revoke_batch_test.cc DEPS conclave_kvstore SLOW_UNDER_TSAN)
# The same code with the bugs that can be switched on.
conclave_test(kvstore_seeded_bugs_test
  SOURCES testing/large_values_faults_test.cc testing/store_seeded_bugs_test.cc
  DEPS conclave_kvstore_sim conclave_kv_store_oracle_sim ONE_THREAD)

add_subdirectory(proto)
add_subdirectory(engine)
add_subdirectory(lease)
add_subdirectory(watch)
add_subdirectory(mvcc)
add_subdirectory(auth)
add_subdirectory(tree)
add_subdirectory(backup)

# A million operations of each module against its model: commands, and the reads that check them.
conclave_long_test(kvstore_million PROGRAM conclave_kvstore_test FILTER "*StoreModelTest.AnswersAsTheOracle*" SCALE 28)
conclave_long_test(members_million PROGRAM conclave_kvstore_test FILTER "*MembersModelTest.*" SCALE 350)
conclave_long_test(engine_million PROGRAM kv_engine_test FILTER "*BehavesAsAMapUnderRandomUse" SCALE 100)
conclave_long_test(tables_million PROGRAM engine_model_test FILTER "LevelDbModelTest.*" SCALE 20)
conclave_long_test(lease_million PROGRAM conclave_kv_lease_test FILTER "*NeverExpiresBeforeTheTtlAndAlwaysAfterIt" SCALE 20)
conclave_long_test(mvcc_million PROGRAM conclave_kv_mvcc_test FILTER "*CountsAreRight*:*AgreesWithAMap" SCALE 35)
conclave_long_test(watch_million PROGRAM conclave_kv_watch_test
  FILTER "WatchModel.*:WatcherIndex.FindsExactly*" SCALE 3)
