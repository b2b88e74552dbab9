# Only conclave-snapshot links this, so the server does not.
conclave_library(conclave_zookeeper_import
  SOURCES file_stream.cc import.cc log_reader.cc recovery.cc snapshot_reader.cc source_tree.cc
  DEPS conclave_kv_restore conclave_kv_tree_wire conclave_snapshot_writer absl::strings fmt::fmt
  OWN PkgConfig::snappy ZLIB::ZLIB)
conclave_test(zookeeper_import_test SOURCES import_test.cc DEPS conclave_zookeeper_import PkgConfig::snappy ZLIB::ZLIB ONE_THREAD)
