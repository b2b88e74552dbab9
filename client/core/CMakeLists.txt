# The plain values of the public headers.
conclave_library(conclave_client_values SOURCES values.cc DEPS conclave_client_headers)
# Those values as messages and back. A server uses this too.
conclave_library(conclave_client_wire SOURCES wire.cc DEPS conclave_base conclave_client_protos conclave_client_values)
# Without threads and network: what the simulator runs, too.
conclave_library(conclave_client_core
  SOURCES
    calls.cc client.cc connection_monitor.cc core.cc endpoints.cc feed_handles.cc follow_members.cc key_calls.cc key_namespace.cc lease.cc
    operation.cc page_reader.cc runtime.cc shared_keepalive_stream.cc shared_watch_stream.cc sign_in.cc stream.cc unary_call.cc update.cc
    watch.cc check_fence.cc put_with_ttl.cc read_at_least.cc member_check.cc outcome.cc rate_limit_wait.cc
  DEPS conclave_base conclave_client_headers conclave_client_options conclave_client_protos conclave_client_values conclave_client_wire
  OWN fmt::fmt)
# The same for a real process.
conclave_library(conclave_client_threads
  SOURCES fast_failover.cc lease_record.cc open.cc signals.cc threads.cc
  APART callbacks.cc  # the test kit takes it alone (cmake/testing_library.cmake)
  DEPS conclave_client_core conclave_client_transport)
