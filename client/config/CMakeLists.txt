# The last-good file, without a client, for fuzzers.
conclave_library(conclave_config_last_good SOURCES last_good.cc DEPS conclave_config_records OWN OpenSSL::Crypto fmt::fmt)

# Reading, writing and rolling out configurations.
conclave_library(conclave_client_config
  SOURCES config.cc conversion.cc core_backend.cc name_check.cc reporter.cc conductor.cc config_store.cc
    last_good_review.cc reader.cc reader_cache.cc reader_follow.cc reader_freshness.cc reader_mutex.cc reader_reports.cc reader_values.cc reading_watch.cc service_health.cc
  DEPS conclave_client_recipes conclave_config_check conclave_config_last_good conclave_config_records conclave_config_store conclave_config_text nlohmann_json::nlohmann_json
  OWN fmt::fmt)

conclave_test(client_config_test SOURCES config_test.cc conversion_test.cc DEPS conclave_client_config conclave_client_threads)

# <conclave/flags.h>
conclave_library(conclave_client_flags SOURCES flags.cc DEPS conclave_client_config conclave_flags)
conclave_test(client_flags_test SOURCES flags_test.cc DEPS conclave_client_flags conclave_client_threads conclave_source_path SLOW_UNDER_TSAN)
if(PROJECT_IS_TOP_LEVEL)
  # The code of docs/guides/feature-flags.md.
  add_executable(flag_snippets "${PROJECT_SOURCE_DIR}/client/examples/flag_snippets.cc")
  target_link_libraries(flag_snippets PRIVATE conclave_client_flags conclave_client_library)
  set_target_properties(flag_snippets PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin/examples")
  add_dependencies(system_tests flag_snippets)
endif()
