# The project does not enable C, so __init__.py compiles the C candidate.
conclave_program(conclave-candidate SOURCES candidate_main.cc DEPS conclave_client_recipes conclave_client_threads)
