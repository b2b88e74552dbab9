conclave_library(conclave_kv_engine
  SOURCES
    cached_only.cc corrupt_entry.cc leveldb_compaction.cc leveldb_engine.cc leveldb_home.cc leveldb_manifest.cc leveldb_reader.cc
    memory_engine.cc memory_home.cc merge_space.cc merged_iterator.cc persistent_map.cc read_ahead.cc separated_reader.cc separated_writer.cc snapshot.cc
    sorted_run.cc value_collector.cc value_file.cc value_files.cc value_pointer.cc write_batch.cc write_buffer.cc leveldb_env.cc
    compaction_gate.cc dead_spans.cc span_search.cc sweeper.cc table_iterator.cc table_list.cc table_merger.cc table_state.cc
  APART key_index.cc leveldb_loader.cc manifest_tables.cc read_repair.cc scrubber.cc split_deletes.cc table_file.cc table_salvage.cc
  DEPS conclave_base absl::inlined_vector absl::strings absl::time fmt::fmt leveldb::leveldb)
conclave_test(kv_engine_test
  SOURCES
    cached_only_test.cc engine_home_test.cc engine_test.cc leveldb_compaction_test.cc leveldb_engine_test.cc
    testing/leveldb_full_disk_test.cc leveldb_manifest_test.cc testing/leveldb_room_test.cc memory_engine_test.cc read_ahead_test.cc
    value_collector_test.cc write_buffer_test.cc
    leveldb_home_test.cc
  APART key_index_test.cc testing/leveldb_damage_test.cc snapshot_test.cc
  DEPS conclave_kv_engine ASAN)
# On a drained engine, whose threads take turns with the caller's.
conclave_test(engine_crash_images_test SOURCES testing/leveldb_crash_images_test.cc DEPS conclave_kv_engine ONE_THREAD)
conclave_test(deleted_rows_test SOURCES dead_spans_test.cc sweeper_test.cc DEPS conclave_kvstore SLOW_UNDER_TSAN)
conclave_test(engine_model_test SOURCES testing/leveldb_defects_test.cc testing/leveldb_model_test.cc DEPS conclave_kv_engine SLOW_UNDER_TSAN)
