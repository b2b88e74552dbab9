# Documents and their evaluation, without I/O.
conclave_library(conclave_flags
  SOURCES flag_document.cc flag_set.cc flag_value.cc json_logic.cc ofrep.cc place.cc rule.cc rule_compiler.cc rule_results.cc sem_ver.cc
  DEPS conclave_base conclave_client_headers nlohmann_json::nlohmann_json
  OWN conclave_config_schema conclave_config_text fmt::fmt)
conclave_test(client_flag_set_test
  SOURCES flag_document_test.cc flag_set_test.cc murmur3_test.cc ofrep_test.cc rule_test.cc split_test.cc
  DEPS conclave_flags ONE_THREAD)

# <conclave/flags.h>
conclave_library(conclave_client_flags SOURCES flags.cc DEPS conclave_client_config conclave_flags)
conclave_test(client_flags_test SOURCES flags_test.cc DEPS conclave_client_flags conclave_client_threads)
if(PROJECT_IS_TOP_LEVEL)
  target_compile_definitions(client_flags_test PRIVATE CONCLAVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  # The code of docs/guides/feature-flags.md.
  add_executable(flag_snippets "${PROJECT_SOURCE_DIR}/client/examples/flag_snippets.cc")
  target_link_libraries(flag_snippets PRIVATE conclave_client_flags conclave_client_library)
  set_target_properties(flag_snippets PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin/examples")
  add_dependencies(system_tests flag_snippets)
endif()
