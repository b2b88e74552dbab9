add_subdirectory(text)
add_subdirectory(schema)
add_subdirectory(flags)
add_subdirectory(check)
add_subdirectory(store)

# What is kept of configurations, as text: without clients, for fuzzers.
conclave_library(conclave_config_records
  SOURCES keys.cc records.cc texts.cc
  DEPS conclave_base conclave_client_headers nlohmann_json::nlohmann_json
  OWN OpenSSL::Crypto fmt::fmt)
