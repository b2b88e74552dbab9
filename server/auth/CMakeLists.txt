conclave_library(conclave_auth
  SOURCES jwt_key.cc jwt_tokens.cc passwords.cc simple_tokens.cc token_options.cc work_queue.cc
  DEPS conclave_base conclave_config conclave_kv_common absl::any_invocable absl::flat_hash_map absl::status absl::statusor absl::strings fmt::fmt
  OWN nlohmann_json::nlohmann_json OpenSSL::Crypto PkgConfig::xcrypt)

conclave_test(auth_test
  SOURCES jwt_key_test.cc jwt_tokens_test.cc passwords_test.cc simple_tokens_test.cc token_options_test.cc work_queue_test.cc
  DEPS conclave_auth SLOW_UNDER_TSAN)
