// The flags of the tool: those that every command has, and how a command adds its own. They are
// read as etcdctl reads them: anywhere among the words, up to "--"; the global ones also from
// ETCDCTL_* variables, which flags override.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/client.h"

// CLI11 is slow to compile, and most commands need only these names.
namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace conclave::ctl {

// The words of a command line that are neither flags nor the command's name.
struct Words {
  std::vector<std::string> before;  // the "--"
  std::vector<std::string> after;
  bool separated = false;  // there is a "--"

  std::vector<std::string> All() const {
    std::vector<std::string> all = before;
    all.insert(all.end(), after.begin(), after.end());
    return all;
  }
};

struct GlobalOptions {
  std::string endpoints = "127.0.0.1:2379";  // separated by commas
  std::string format = "simple";
  bool hex = false;
  bool debug = false;
  std::chrono::nanoseconds command_timeout = std::chrono::seconds(5);
  std::chrono::nanoseconds dial_timeout = std::chrono::seconds(2);
  std::string ca_file, cert_file, key_file;
  std::string user, password, token;
  std::string context;           // by name (context_file.h)
  std::string password_command;  // the context's: prints the password of `user`
  std::string key_namespace;     // the prefix of all keys (namespace_scope.cc)
  bool command_timeout_given = false;
  bool insecure_transport = true;
  bool insecure_skip_verify = false;
  std::string discovery_domain;
  // Of no effect here: the library sees to connections itself.
  struct {
    std::chrono::nanoseconds keepalive_time = std::chrono::seconds(2);
    std::chrono::nanoseconds keepalive_timeout = std::chrono::seconds(6);
    std::int64_t size_limit = 0;
    std::string discovery_service;
    bool insecure_discovery = true;
  } unused;
};

// One command line's flags. A value that cannot be read ends the parser.
class Flags {
 public:
  explicit Flags(CLI::App& app) : app_(app) {}

  CLI::Option* Switch(const std::string& name, bool& value, const std::string& help);
  CLI::Option* Text(const std::string& name, std::string& value, const std::string& help);
  // Adds a flag that may be repeated.
  CLI::Option* Texts(const std::string& name, std::vector<std::string>& values,
                     const std::string& help);
  CLI::Option* Number(const std::string& name, std::int64_t& value, const std::string& help);
  CLI::Option* Duration(const std::string& name, std::chrono::nanoseconds& value,
                        const std::string& help);
  // Adds a duration that may also be a number of seconds: "10", "10s", "1m30s".
  CLI::Option* Seconds(const std::string& name, std::optional<std::chrono::nanoseconds>& value,
                       const std::string& help);
  // As Seconds, but rejects a fraction of a second.
  CLI::Option* WholeSeconds(const std::string& name, std::int64_t& value, const std::string& help);

 private:
  CLI::App& app_;
};

// Sets what the app's flags are bound to and returns the rest. Throws Failure for a flag that is
// not known or cannot be read, and CLI::CallForHelp. The error does not quote the word at the
// position `secret_word` of the rest.
Words ParseFlags(CLI::App& app, const std::vector<std::string>& arguments,
                 std::optional<std::size_t> secret_word = std::nullopt);

void AddGlobalFlags(CLI::App& app, GlobalOptions& options);
// Names each ETCDCTL_* variable that is no flag, as etcdctl does, and ETCDCTL_CERTS_DIR if another
// variable overrides it.
void WarnOfIgnoredVariables(const CLI::App& app);

// As they were written.
std::vector<std::string> EndpointsOf(const GlobalOptions& options);
// As the library wants it: with https, if that follows from the other flags.
std::string AddressOf(const GlobalOptions& options, const std::string& endpoint);
// Asks for the password on the terminal if only the user is known. Throws Failure for what the
// library cannot do.
ClientOptions ClientOptionsOf(const GlobalOptions& options);

}  // namespace conclave::ctl
