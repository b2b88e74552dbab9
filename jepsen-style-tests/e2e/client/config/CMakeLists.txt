conclave_program(conclave-config-readers SOURCES readers_main.cc DEPS conclave_client_library absl::synchronization)
