conclave_tools_folder()

conclave_program(conclave-client-driver SOURCES driver_main.cc DEPS conclave_client_library)
