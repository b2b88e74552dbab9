conclave_program(conclave-client-driver SOURCES driver_main.cc DEPS conclave_client_library)
conclave_program(conclave-fleet SOURCES fleet_main.cc DEPS conclave_client_library absl::strings absl::synchronization)

# A benchmark that is built only on request. It uses the system's allocator, as most programs of users do.
add_executable(conclave-call-cost EXCLUDE_FROM_ALL call_cost_main.cc)
target_link_libraries(conclave-call-cost PRIVATE conclave_client_library conclave_grpc_stubs fmt::fmt)

add_subdirectory(stress)
