conclave_library(conclave_kv_auth
  SOURCES auth_store.cc key_set.cc
  DEPS conclave_base conclave_kv_common conclave_kv_engine conclave_kv_mvcc conclave_protos absl::flat_hash_map absl::status fmt::fmt)
conclave_test(conclave_kv_auth_test
  SOURCES auth_store_test.cc key_set_test.cc
  DEPS conclave_kv_auth ONE_THREAD)
