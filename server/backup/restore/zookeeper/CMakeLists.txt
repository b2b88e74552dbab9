# Only conclave-snapshot links this, so the server does not.
conclave_library(conclave_zookeeper_import
  SOURCES
    acl_report.cc export.cc external_sorter.cc file_stream.cc import.cc log_reader.cc recovery.cc snapshot_reader.cc source_tree.cc
    zoo_cfg.cc zoo_cfg_conversion.cc zoo_cfg_reasons.cc
  DEPS conclave_config conclave_kv_restore conclave_kv_tree_wire conclave_snapshot_writer absl::strings fmt::fmt
  OWN conclave_config_text Snappy::snappy ZLIB::ZLIB)
conclave_test(zookeeper_import_test
  SOURCES export_test.cc import_test.cc zoo_cfg_conversion_test.cc
  DEPS conclave_zookeeper_import Snappy::snappy ZLIB::ZLIB ONE_THREAD)
