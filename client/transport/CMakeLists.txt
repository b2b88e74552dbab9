conclave_library(conclave_client_tls_files
  SOURCES tls_files.cc
  DEPS conclave_base conclave_client_headers absl::statusor fmt::fmt
  OWN OpenSSL::Crypto)
# For tools only. It is not part of libconclave.
conclave_library(conclave_client_tls_context SOURCES tls_context.cc DEPS conclave_client_tls_files OWN OpenSSL::SSL OpenSSL::Crypto)

conclave_library(conclave_client_transport
  SOURCES
    boot_clock.cc endpoint.cc forwarding_transport.cc grpc_call.cc grpc_channel.cc grpc_dial.cc grpc_loop.cc grpc_tls.cc
    grpc_transport.cc resolver.cc
  DEPS conclave_base conclave_client_headers conclave_client_tls_files absl::statusor fmt::fmt gRPC::grpc++
  OWN OpenSSL::Crypto)
conclave_test(client_transport_test
  SOURCES
    boot_clock_test.cc endpoint_test.cc grpc_connection_test.cc grpc_loop_test.cc grpc_transport_test.cc names_test.cc proxy_test.cc
    slow_link_test.cc
  DEPS conclave_client_transport)
# Needs the etcd of the machine.
conclave_test(client_transport_tls_test SOURCES tls_test.cc DEPS conclave_client_transport LABELS e2e)
