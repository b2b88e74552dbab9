conclave_library(conclave_logging
  SOURCES log_output.cc log_record.cc log_rotation.cc old_logs.cc rotating_file.cc log_session.cc
  DEPS conclave_base conclave_net absl::status absl::statusor fmt::fmt
  OWN nlohmann_json::nlohmann_json spdlog::spdlog ZLIB::ZLIB)

conclave_test(logging_test SOURCES log_output_test.cc log_record_test.cc log_rotation_test.cc log_session_test.cc DEPS conclave_logging ZLIB::ZLIB)
