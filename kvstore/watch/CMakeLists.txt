conclave_library(conclave_kv_watch
  SOURCES
    event_batch.cc event_encoding.cc event_source.cc hub.cc hub_catch_up.cc hub_stream.cc key_range.cc large_revision.cc
    progress_schedule.cc recent_events.cc scan_groups.cc unsynced_watchers.cc watcher_index.cc
  DEPS conclave_base conclave_kv_common absl::flat_hash_map absl::inlined_vector absl::status absl::statusor)

conclave_test(conclave_kv_watch_test
  SOURCES
    event_encoding_test.cc key_range_test.cc key_ranges_test.cc recent_events_test.cc testing/watch_create_test.cc
    testing/watch_delivery_test.cc testing/watch_model_test.cc testing/watch_large_revision_test.cc testing/watch_progress_test.cc
  APART progress_schedule_test.cc watcher_index_test.cc
  DEPS conclave_kv_watch conclave_protos
  ONE_THREAD)
conclave_test(conclave_kv_history_test SOURCES testing/history_cost_test.cc DEPS conclave_kvstore SLOW_UNDER_TSAN)
