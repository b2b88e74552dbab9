conclave_library(conclave_load
  SOURCES connection_loop.cc http2_client.cc http2_session.cc latency_histogram.cc process_usage.cc random_values.cc request_template.cc tls_socket.cc unary_load.cc zookeeper_client.cc
  DEPS conclave_base conclave_client_options conclave_kv_tree_wire conclave_protos PkgConfig::nghttp2 absl::flat_hash_map absl::status absl::statusor absl::strings fmt::fmt
  OWN conclave_client_tls_context OpenSSL::SSL OpenSSL::Crypto)
conclave_test(load_test
  SOURCES http2_client_test.cc latency_histogram_test.cc process_usage_test.cc random_values_test.cc request_template_test.cc unary_load_test.cc zookeeper_client_test.cc
  DEPS conclave_load conclave_grpc_stubs gRPC::grpc++ SLOW_UNDER_TSAN)
