conclave_library(conclave_restore
  SOURCES restore_member.cc snapshot_image.cc snapshot_input.cc
  DEPS conclave_bootstrap conclave_config conclave_kv_restore conclave_raft_wal conclave_storage fmt::fmt
  OWN OpenSSL::Crypto ZLIB::ZLIB)
conclave_library(conclave_snapshot_writer
  SOURCES snapshot_writer.cc
  DEPS conclave_kv_backup OpenSSL::Crypto absl::function_ref)
conclave_library(conclave_salvage
  SOURCES salvage.cc salvaged_snapshot.cc
  DEPS conclave_kv_salvage conclave_snapshot_writer conclave_storage fmt::fmt)
conclave_library(conclave_bootstrap_from SOURCES bootstrap_from.cc DEPS conclave_joiner conclave_logging conclave_net conclave_restore conclave_salvage)
add_subdirectory(zookeeper)
conclave_program(conclave-snapshot SOURCES snapshot_main.cc DEPS conclave_help conclave_net conclave_progress conclave_restore conclave_salvage conclave_zookeeper_import nlohmann_json::nlohmann_json)
conclave_test(restore_test SOURCES restore_member_test.cc DEPS conclave_restore conclave_kv_backup SLOW_UNDER_TSAN)
