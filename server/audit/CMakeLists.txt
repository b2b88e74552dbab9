conclave_library(conclave_audit
  SOURCES audit_log.cc audit_output.cc audit_record.cc audit_requests.cc audit_result.cc audit_transaction.cc hide_secrets.cc
  DEPS
    conclave_base conclave_kv_common conclave_kv_mvcc conclave_limits conclave_metrics conclave_net conclave_protos
    absl::flat_hash_map absl::status absl::statusor absl::strings fmt::fmt)

conclave_test(audit_test
  SOURCES audit_log_test.cc audit_requests_test.cc
  DEPS conclave_audit nlohmann_json::nlohmann_json SLOW_UNDER_TSAN)
