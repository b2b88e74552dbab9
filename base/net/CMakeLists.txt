conclave_library(conclave_net
  SOURCES
    address.cc byte_stream.cc connection.cc connection_limit.cc connector.cc descriptors.cc event_loop.cc followed_file.cc journal.cc
    listener.cc locked_memory.cc service_manager.cc system_error.cc timer_heap.cc transport_security.cc private_file.cc
    this_host.cc child_process.cc container_limits.cc
  DEPS conclave_base absl::any_invocable absl::status absl::statusor fmt::fmt)

conclave_test(net_test
  SOURCES address_test.cc connection_limit_test.cc connection_test.cc descriptors_test.cc event_loop_test.cc followed_file_test.cc listener_test.cc service_manager_test.cc timer_heap_test.cc
    container_limits_test.cc
  DEPS conclave_net ASAN)
