conclave_library(conclave_rpc
  SOURCES dispatch.cc
  DEPS conclave_base absl::flat_hash_map absl::flat_hash_set fmt::fmt protobuf::libprotobuf)

conclave_library(conclave_reply_budget
  SOURCES output_ledger.cc reply_account.cc reply_budget.cc
  DEPS conclave_kv_common conclave_rpc)

conclave_test(rpc_test SOURCES dispatch_test.cc reply_budget_test.cc DEPS conclave_reply_budget ONE_THREAD)
