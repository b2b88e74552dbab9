// A configuration file as people and programs write it.
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/config/config_file.h"
#include "server/config/flags.h"

namespace conclave::fuzz::config_file {
namespace {

using server::Flag;
using server::ServerConfig;

// Others only stand for what this version does anyway.
bool IsKept(const Flag& flag) {
  return std::visit([](const auto& to) { return !std::is_class_v<std::decay_t<decltype(to)>>; },
                    flag.target);
}

void Run(std::string_view input) {
  static const ServerConfig* const kDefaults = new ServerConfig;
  ServerConfig config, again;
  std::vector<std::string> warnings;
  server::Problems problems;
  const absl::Status status = server::ReadConfigFile("/c.yaml", input, config, warnings, problems);
  CHECK(status.ok() || absl::IsInvalidArgument(status));
  CHECK(status.ok() || config.given.empty());
  // What a setting was taken for can be given again, and is the same then.
  for (const Flag& flag : server::AllFlags()) {
    const std::string text = server::FlagText(flag, config);
    if (!config.IsGiven(std::string(flag.name))) {
      CHECK(text == server::FlagText(flag, *kDefaults));
      continue;
    }
    if (!IsKept(flag)) continue;
    const absl::Status taken = server::SetFlag(flag, text, again, warnings);
    CHECK_MSG(taken.ok() && server::FlagText(flag, again) == text, flag.name);
  }
}

std::string InUtf16(std::string_view ascii) {
  std::string text = "\xff\xfe";
  for (const char c : ascii) text.append({c, '\0'});
  return text;
}

std::vector<std::string> Seeds() {
  const std::string usual =
      "name: m1\r\n"
      "data-dir: /d  # a comment\r\n"
      "max-txn-ops: 1.28e+02\r\n"
      "unsafe-no-fsync: yes\r\n"
      "grpc-keepalive-timeout: 3000000000\r\n"
      "log-outputs: [stdout, /l]\r\n"
      "listen-peer-urls: http://127.0.0.1:1,https://[::1]:2\r\n"
      "initial-cluster: m1=http://a:1,m2=http://b:1\r\n"
      "client-transport-security: {cert-file: '', client-cert-auth: false}\r\n"
      "experimental-compaction-batch-limit: 5\r\n";
  return {usual, InUtf16("name: m1\nheartbeat-interval: 100ms\n"),
          "{\"name\": \"m1\", \"max-txn-ops\": 9, \"wal-dir\": null}", "&a [*a, {? b}]: !!str c\n"};
}

const AddTarget added({.name = "config_file", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::config_file
