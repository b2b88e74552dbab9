#include "client/ctl/run_tool.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include <CLI/CLI.hpp>
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"

namespace conclave::ctl {
namespace {

// The lists name commands or groups. A command that is in neither rejects a namespace.
constexpr std::string_view kNamespacedCommands[] = {
    "get",   "put",       "del",    "txn",  "watch", "lease", "lock",
    "elect", "candidate", "config", "flag", "usage", "group", "undelete"};
constexpr std::string_view kKeylessCommands[] = {
    "status",      "doctor",   "top",         "cluster",         "member",      "endpoint",
    "move-leader", "alarm",    "defrag",      "downgrade",       "auth",        "cert",
    "user",        "role add", "role delete", "role get",        "role list",   "context",
    "completion",  "options",  "version",     "snapshot status", "backup list", "backup verify"};

bool ListsCommand(std::span<const std::string_view> list, std::string_view command) {
  return std::ranges::any_of(list, [command](std::string_view name) {
    return name == command || name == command.substr(0, command.find(' '));
  });
}

}  // namespace

void CheckNamespaceScope(std::string_view command, const CLI::App& flags, GlobalOptions& options) {
  // Processes with and without the CR would each elect a leader.
  if (options.key_namespace.ends_with('\r')) {
    throw Failure(kBadArguments,
                  "the namespace ends in a carriage return; convert the file that sets it to LF "
                  "line endings");
  }
  if (options.key_namespace.empty() || ListsCommand(kNamespacedCommands, command)) return;
  const CLI::Option* const flag = flags.get_option("--namespace");
  const char* const variable = std::getenv(flag->get_envname().c_str());
  const bool inherited =
      flag->count() == 0 || (variable != nullptr && options.key_namespace == variable);
  if (inherited && ListsCommand(kKeylessCommands, command)) {
    options.key_namespace.clear();
    return;
  }
  throw Failure(kBadFeature,
                fmt::format("{} cannot be limited to the namespace {}; pass --namespace= to run it "
                            "without one",
                            command, Quoted(options.key_namespace)));
}

}  // namespace conclave::ctl
