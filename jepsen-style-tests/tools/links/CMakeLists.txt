conclave_library(conclave_links
  SOURCES
    commands.cc decoder.cc etcd_calls.cc exchange.cc flow.cc handshake.cc http1_decoder.cc http2_decoder.cc link.cc observer.cc
    passage.cc relay.cc socket.cc socket_owner.cc tls_opening.cc zookeeper_decoder.cc
  DEPS conclave_net absl::any_invocable absl::statusor absl::strings fmt::fmt OpenSSL::SSL
  OWN conclave_credentials conclave_gateway conclave_kv_tree_wire conclave_protos PkgConfig::nghttp2 nlohmann_json::nlohmann_json)
conclave_program(conclave-links SOURCES links_main.cc DEPS conclave_help conclave_links)
conclave_test(links_test SOURCES observer_test.cc relay_test.cc DEPS conclave_kv_tree_wire conclave_links conclave_protos ONE_THREAD)
