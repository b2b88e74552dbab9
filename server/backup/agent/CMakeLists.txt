# conclave-backup is a client that also links the store's code (docs/decisions/0030-continuous-backup.md).
conclave_protos(conclave_archive_protos FILES server/backup/agent/archive.proto DEPS conclave_protos)

conclave_library(conclave_backup_archive
  SOURCES
    archive.cc catalog.cc folder_store.cc pruning.cc retry.cc segment_reader.cc workspace.cc
    s3_credentials.cc s3_http.cc s3_settings.cc s3_signature.cc s3_store.cc
    recorder.cc replay.cc restore_point.cc restore_revision.cc snapshot_content.cc snapshotter.cc verify.cc restore_time.cc
  DEPS conclave_archive_protos conclave_kv_backup conclave_restore conclave_snapshot_writer OpenSSL::Crypto absl::strings absl::time fmt::fmt
  OWN conclave_config_text absl::cleanup CURL::libcurl pugixml::pugixml ZLIB::ZLIB)
conclave_test(backup_test SOURCES agent_test.cc folder_store_test.cc s3_settings_test.cc storage_fault_test.cc restore_time_test.cc restore_revision_test.cc
  verify_test.cc APART segment_reader_test.cc
  DEPS conclave_backup_archive SLOW_UNDER_TSAN)
conclave_long_test(backup_storage_faults PROGRAM backup_test FILTER "*TheAgentRecovers*" SCALE 6)

conclave_library(conclave_backup_metrics SOURCES metrics.cc DEPS conclave_net absl::statusor absl::strings fmt::fmt)
conclave_test(backup_metrics_test SOURCES metrics_test.cc DEPS conclave_backup_metrics conclave_source_path ONE_THREAD)
conclave_library(conclave_backup_commands
  SOURCES archive_commands.cc cluster_source.cc invocation.cc run_command.cc
  DEPS conclave_backup_archive conclave_backup_metrics conclave_client_library conclave_ctl_common conclave_net absl::cleanup
  OWN nlohmann_json::nlohmann_json)
conclave_program(conclave-backup SOURCES backup_main.cc DEPS conclave_backup_commands conclave_help conclave_net)
