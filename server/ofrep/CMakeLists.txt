conclave_library(conclave_ofrep
  SOURCES ofrep_routes.cc
  DEPS conclave_http2
  OWN conclave_gateway conclave_kv_common conclave_protos conclave_rpc absl::strings fmt::fmt)
