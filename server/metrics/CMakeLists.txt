conclave_library(conclave_metrics
  SOURCES grpc_metrics.cc probe_metrics.cc process_metrics.cc quota_metrics.cc registry.cc server_metrics.cc slow_warnings.cc tls_metrics.cc
  DEPS conclave_base conclave_protos conclave_rpc absl::flat_hash_map fmt::fmt)

conclave_test(metrics_test
  SOURCES grpc_metrics_test.cc probe_metrics_test.cc registry_test.cc server_metrics_test.cc slow_warnings_test.cc
  DEPS conclave_metrics ONE_THREAD)
