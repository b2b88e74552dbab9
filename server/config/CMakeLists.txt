conclave_library(conclave_config
  SOURCES
    check_auth.cc command_line.cc config_file.cc config_text.cc duration.cc feature_gates.cc flag_table.cc flags.cc help.cc load_yaml.cc
    problems.cc same_urls.cc security_flags.cc url.cc yaml_keys.cc zookeeper_flags.cc
  APART validate.cc join_flags.cc retired_flags.cc
  APART check_tls.cc
  DEPS conclave_base conclave_version absl::status absl::statusor absl::strings fmt::fmt
  OWN conclave_config_text conclave_help yaml-cpp)

conclave_test(config_test
  SOURCES
    check_auth_test.cc command_line_test.cc duration_test.cc flags_test.cc same_urls_test.cc url_test.cc check_tls_test.cc
    join_flags_test.cc
  APART config_file_test.cc validate_test.cc
  DEPS conclave_config
  ONE_THREAD)
