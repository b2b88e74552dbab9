# Whether a document is as it should be: without clients, for servers too.
conclave_library(conclave_config_check
  SOURCES candidate.cc merged.cc
  DEPS conclave_client_headers conclave_config_records conclave_config_schema conclave_config_text conclave_flags nlohmann_json::nlohmann_json
  OWN fmt::fmt)
conclave_test(config_check_test SOURCES candidate_test.cc merged_test.cc DEPS conclave_config_check ONE_THREAD)
