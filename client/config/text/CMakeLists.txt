conclave_library(conclave_config_text
  SOURCES diff.cc document.cc encoding.cc fault.cc format.cc json_fault.cc json_reader.cc yaml_events.cc yaml_reader.cc
  DEPS nlohmann_json::nlohmann_json absl::statusor
  OWN absl::strings fmt::fmt yaml-cpp)
conclave_test(config_text_test SOURCES diff_test.cc document_test.cc file_test.cc yaml_test.cc DEPS conclave_config_text ONE_THREAD)
