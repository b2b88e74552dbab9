conclave_library(conclave_crash_load SOURCES journal.cc write_check.cc DEPS conclave_load fmt::fmt)
conclave_program(conclave-crash-load
  SOURCES crash_load_main.cc
  DEPS conclave_crash_load conclave_client)
conclave_test(crash_load_test SOURCES crash_load_test.cc DEPS conclave_crash_load ONE_THREAD)
