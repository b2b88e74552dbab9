#include "server/config/help.h"

#include <array>
#include <string_view>
#include <utility>
#include <variant>

#include "base/help.h"
#include "fmt/format.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

constexpr std::string_view kIntroduction =
    R"(Runs one member of a cluster that serves the etcd v3 API.

Examples:
  conclave --join=10.0.0.1,10.0.0.2,10.0.0.3 --cluster-size=3 --certs-dir=/etc/conclave/member \
    --listen-metrics-urls=http://0.0.0.0:2381 --auto-compaction-retention=1h --config-cert-auth
      Run this on three machines for production (docs/operations/production.md).
  conclave
      Starts a single member on http://localhost:2379, with its data in default.etcd.

Usage: conclave [flags]

Write a flag as --name value or --name=value, and a boolean as --name or --name=false.
You can also set a flag with the environment variable ETCD_NAME or CONCLAVE_NAME (upper case,
'_' for '-'), or put all settings in a file (--config-file), one "name: value" per line.
)";

constexpr std::array<std::pair<FlagGroup, std::string_view>, 9> kTitles = {{
    {FlagGroup::kMember, "Member"},
    {FlagGroup::kClustering, "Clustering"},
    {FlagGroup::kSecurity, "Security"},
    {FlagGroup::kAuth, "Auth"},
    {FlagGroup::kZooKeeper, "ZooKeeper clients"},
    {FlagGroup::kMonitoring, "Monitoring and logging"},
    {FlagGroup::kFeatures, "Features"},
    {FlagGroup::kUnsafe, "Unsafe"},
    {FlagGroup::kOther, "Other"},
}};

template <typename... Targets>
bool HasOneOf(const Flag& flag) {
  return (std::holds_alternative<Targets>(flag.target) || ...);
}

std::string GroupText(FlagGroup group) {
  std::string text;
  for (const Flag& flag : AllFlags()) {
    if (flag.group != group || flag.help.empty()) continue;
    text += fmt::format("  --{} '{}'\n      {}\n", flag.name, FlagText(flag, ServerConfig{}),
                        flag.help);
  }
  return text;
}

// Names side by side, in lines of at most 100 columns.
template <typename... Targets>
std::string NamesText() {
  std::string text;
  std::string line = " ";
  for (const Flag& flag : AllFlags()) {
    if (flag.group == FlagGroup::kRetired || !HasOneOf<Targets...>(flag)) continue;
    if (line.size() + 3 + flag.name.size() > 100) {
      text += line + "\n";
      line = " ";
    }
    line += fmt::format(" --{}", flag.name);
  }
  return text + line + "\n";
}

}  // namespace

std::string HelpText() {
  std::string text(kIntroduction);
  for (const auto& [group, title] : kTitles) {
    if (const std::string flags = GroupText(group); !flags.empty()) {
      text += fmt::format("\n{}:\n{}", title, flags);
    }
  }
  text += "\netcd flags for unsupported features. Only the default value is accepted:\n" +
          NamesText<OnlyDefault>();
  text +=
      "\netcd flags that are accepted but have no effect:\n" + NamesText<NoEffect, AlwaysDone>();
  return fmt::format("{}\n{}", WrapHelp(text), kManualNote);
}

}  // namespace conclave::server
