# Documents and their evaluation, without I/O.
conclave_library(conclave_flags
  SOURCES flag_document.cc flag_set.cc flag_value.cc json_logic.cc place.cc rule.cc rule_compiler.cc rule_results.cc ofrep.cc sem_ver.cc
  DEPS conclave_base conclave_client_headers nlohmann_json::nlohmann_json
  OWN conclave_config_schema conclave_config_text fmt::fmt)
conclave_test(client_flag_set_test
  SOURCES flag_document_test.cc flag_set_test.cc murmur3_test.cc ofrep_test.cc rule_test.cc split_test.cc
  DEPS conclave_flags ONE_THREAD)
