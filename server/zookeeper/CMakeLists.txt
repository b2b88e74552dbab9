# Sessions, order and watches. This part runs in the simulator.
conclave_library(conclave_zookeeper
  SOURCES
    audit.cc connection.cc connection_requests.cc digests.cc handshake.cc outbox.cc renewal.cc sasl.cc service.cc upkeep.cc watch_table.cc
    error_codes.cc jaas.cc write_growth.cc
  APART credentials.cc watch_requests.cc
  DEPS conclave_audit conclave_limits conclave_quotas conclave_reply_budget conclave_stages absl::btree absl::node_hash_map absl::strings fmt::fmt
  OWN OpenSSL::Crypto)

conclave_library(conclave_zookeeper_metrics SOURCES metrics.cc DEPS conclave_metrics)

conclave_library(conclave_zookeeper_port
  SOURCES port.cc sasl_setup.cc socket_session.cc words.cc connection_lines.cc session_walk.cc view_queue.cc
  DEPS conclave_config conclave_http2 conclave_logging conclave_zookeeper conclave_zookeeper_metrics
  OWN conclave_config_text conclave_kerberos OpenSSL::Crypto)

conclave_test(zookeeper_test
  SOURCES ../kerberos/name_rules_test.cc sasl_test.cc service_test.cc watch_table_test.cc
  DEPS conclave_api_testing conclave_kerberos ONE_THREAD)
