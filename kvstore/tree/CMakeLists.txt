# Paths, records, requests and the command: everything that needs no store.
conclave_library(conclave_kv_tree_wire
  SOURCES acl.cc layout.cc protocol.cc records.cc requests.cc tree_command.cc
  DEPS conclave_base conclave_kv_ip absl::inlined_vector fmt::fmt)

conclave_library(conclave_kv_tree
  SOURCES child_cache.cc draft.cc reads.cc source.cc tree.cc writes.cc
  DEPS conclave_kv_mvcc conclave_kv_tree_wire absl::btree absl::node_hash_map)

conclave_test(kv_tree_test
  SOURCES layout_test.cc tree_test.cc
  DEPS conclave_kv_restore conclave_kvstore SLOW_UNDER_TSAN)
