add_subdirectory(proto)
add_subdirectory(tls)
add_subdirectory(rpc)
add_subdirectory(auth)
add_subdirectory(limits)
add_subdirectory(audit)
add_subdirectory(http2)
add_subdirectory(lanes)
add_subdirectory(gateway)
add_subdirectory(ofrep)
add_subdirectory(console)
add_subdirectory(config)
add_subdirectory(bootstrap)
add_subdirectory(logging)
add_subdirectory(metrics)
add_subdirectory(pages)
add_subdirectory(stages)
add_subdirectory(diagnosis)
add_subdirectory(kerberos)
add_subdirectory(zookeeper)
add_subdirectory(api)

# What a member has on disk: opened by the server, made by a restore.
conclave_library(conclave_storage
  SOURCES offline_log.cc recovered_store.cc source_clock.cc storage.cc
  DEPS conclave_bootstrap conclave_config conclave_joiner conclave_kvstore conclave_net conclave_new_cluster conclave_raft_core
    conclave_raft_wal conclave_stages fmt::fmt)
add_subdirectory(membership)
add_subdirectory(backup/restore)
add_subdirectory(backup/agent)

conclave_program(conclave
  SOURCES allocator.cc main.cc main_crash.cc main_signals.cc security.cc server_options.cc telemetry.cc root_reset.cc
  APART server.cc tls_vitals.cc
  DEPS
    conclave_api conclave_audit conclave_auth conclave_bootstrap conclave_config conclave_console conclave_forming conclave_gateway conclave_http2 conclave_join conclave_kvstore conclave_lanes conclave_limits conclave_logging conclave_metrics conclave_net
    conclave_ofrep conclave_peer conclave_raft_core conclave_raft_transport conclave_raft_wal conclave_stages conclave_storage conclave_tls conclave_zookeeper_port
    absl::failure_signal_handler absl::stacktrace absl::symbolize)
