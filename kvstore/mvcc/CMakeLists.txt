conclave_library(conclave_kv_mvcc
  SOURCES
    compaction.cc drain.cc hash.cc kept_bytes.cc key_change.cc key_totals.cc keys.cc latest.cc past.cc range_piece.cc range_view.cc
    record.cc record_cache.cc request_keys.cc space_survey.cc span_totals.cc txn.cc txn_view.cc value_layout.cc write_txn.cc usage.cc
  APART count_cache.cc history_view.cc key_check.cc pointed_keys.cc raise.cc range.cc
  DEPS conclave_base conclave_kv_common conclave_kv_engine conclave_kv_lease conclave_protos
    absl::btree absl::flat_hash_map absl::flat_hash_set absl::function_ref absl::inlined_vector absl::status)
conclave_test(conclave_kv_mvcc_test
  SOURCES key_totals_test.cc keys_test.cc record_cache_test.cc record_test.cc request_keys_test.cc
  DEPS conclave_kv_mvcc ONE_THREAD)
