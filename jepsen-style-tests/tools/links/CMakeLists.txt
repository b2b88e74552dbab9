conclave_library(conclave_links
  SOURCES commands.cc flow.cc handshake.cc link.cc passage.cc relay.cc socket_owner.cc
  DEPS conclave_net absl::any_invocable absl::statusor absl::strings fmt::fmt
  OWN nlohmann_json::nlohmann_json)
conclave_program(conclave-links SOURCES links_main.cc DEPS conclave_links)
conclave_test(links_test SOURCES relay_test.cc DEPS conclave_links ONE_THREAD)
