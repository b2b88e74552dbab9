add_subdirectory(text)
add_subdirectory(schema)
add_subdirectory(check)
add_subdirectory(store)

# What is kept of configurations, as text: without clients, for fuzzers.
conclave_library(conclave_config_records
  SOURCES keys.cc last_good.cc records.cc texts.cc
  DEPS conclave_base conclave_client_headers nlohmann_json::nlohmann_json
  OWN OpenSSL::Crypto fmt::fmt)

# Reading, writing and rolling out configurations.
conclave_library(conclave_client_config
  SOURCES
    config.cc conversion.cc core_backend.cc reporter.cc tally.cc
  APART conductor.cc config_store.cc reader.cc  # their coroutines hold classes of their own
  DEPS conclave_client_recipes conclave_config_check conclave_config_records conclave_config_store conclave_config_text nlohmann_json::nlohmann_json
  OWN fmt::fmt)

conclave_test(client_config_test SOURCES config_test.cc conversion_test.cc DEPS conclave_client_config conclave_client_threads)

add_subdirectory(flags)
