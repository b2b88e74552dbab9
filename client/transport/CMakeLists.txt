# Endpoints, certificate folders and environment variables, for the library and all programs.
conclave_library(conclave_client_options
  SOURCES endpoint.cc options.cc
  DEPS conclave_base conclave_client_headers absl::statusor fmt::fmt
  OWN absl::strings absl::time)
conclave_library(conclave_client_tls_files
  SOURCES tls_files.cc
  DEPS conclave_base conclave_client_headers absl::statusor fmt::fmt
  OWN OpenSSL::Crypto)
# For tools only. It is not part of libconclave.
conclave_library(conclave_client_tls_context SOURCES tls_context.cc
  DEPS conclave_client_options conclave_client_tls_files
  OWN OpenSSL::SSL OpenSSL::Crypto)

set(tool_sources "")
if(PROJECT_IS_TOP_LEVEL)
  set(tool_sources grpc_log.cc)
endif()
conclave_library(conclave_client_transport
  SOURCES
    boot_clock.cc forwarding_transport.cc grpc_call.cc grpc_channel.cc grpc_dial.cc grpc_loop.cc grpc_tls.cc
    grpc_transport.cc resolver.cc ${tool_sources}
  DEPS conclave_base conclave_client_headers conclave_client_options conclave_client_tls_files absl::statusor fmt::fmt gRPC::grpc++
  OWN OpenSSL::Crypto)
if(PROJECT_IS_TOP_LEVEL AND gRPC_VERSION VERSION_GREATER_EQUAL 1.65)
  target_compile_definitions(conclave_client_transport_same PRIVATE CONCLAVE_GRPC_LOGS_WITH_ABSEIL)
  target_link_libraries(conclave_client_transport PRIVATE absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()
conclave_test(client_options_test SOURCES options_test.cc DEPS conclave_client_options ONE_THREAD)
conclave_test(client_transport_test
  SOURCES
    boot_clock_test.cc endpoint_test.cc testing/grpc_connection_test.cc grpc_loop_test.cc grpc_transport_test.cc testing/names_test.cc
    testing/proxy_test.cc testing/slow_link_test.cc
  DEPS conclave_client_transport)
# Needs the etcd of the machine.
conclave_test(client_transport_tls_test SOURCES testing/tls_test.cc DEPS conclave_client_transport LABELS e2e)
