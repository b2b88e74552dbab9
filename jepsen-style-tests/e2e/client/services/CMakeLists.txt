conclave_program(conclave-client-driver SOURCES driver_main.cc DEPS conclave_client_library)
conclave_program(conclave-fleet SOURCES fleet_main.cc DEPS conclave_client_library absl::strings absl::synchronization)

add_subdirectory(stress)
