conclave_library(conclave_kv_backup
  SOURCES backup_image.cc
  APART bolt_writer.cc
  DEPS conclave_base conclave_kv_common conclave_kv_engine conclave_kv_lease conclave_kv_mvcc conclave_protos absl::status absl::statusor fmt::fmt)
conclave_test(conclave_kv_backup_test
  SOURCES backup_image_test.cc bolt_writer_test.cc
  DEPS conclave_kv_backup conclave_kvstore
  ONE_THREAD)

conclave_library(conclave_kv_restore
  SOURCES bolt_reader.cc snapshot_status.cc store_builder.cc tree_check.cc
  APART history_loader.cc restore_store.cc row_sorter.cc
  DEPS conclave_base conclave_kvstore absl::function_ref absl::status absl::statusor fmt::fmt
  OWN absl::flat_hash_set absl::strings)
conclave_test(conclave_kv_restore_test
  SOURCES bolt_reader_test.cc restore_store_test.cc row_sorter_test.cc tree_check_test.cc
  DEPS conclave_kv_backup conclave_kv_restore)

conclave_library(conclave_kv_salvage SOURCES salvage_store.cc DEPS conclave_kv_restore OWN absl::strings)
conclave_test(kv_corruption_test SOURCES corruption_test.cc returned_rows_test.cc DEPS conclave_kv_backup conclave_kv_salvage ONE_THREAD)
