#include "server/config/help.h"

#include <array>
#include <string_view>
#include <utility>
#include <variant>

#include "fmt/format.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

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
  std::string text =
      "Usage: conclave [flags]\n\n"
      "Runs one member of a cluster that serves the etcd v3 API. Without flags, it starts a\n"
      "single-member cluster on http://localhost:2379 and stores its data in default.etcd.\n\n"
      "Write a flag as --name value or --name=value, and a boolean as --name or --name=false.\n"
      "You can also set a flag with the environment variable ETCD_NAME or CONCLAVE_NAME (upper "
      "case,\n"
      "'_' for '-'), or put all settings in a file (--config-file), one \"name: value\" per "
      "line.\n";
  for (const auto& [group, title] : kTitles) {
    if (const std::string flags = GroupText(group); !flags.empty()) {
      text += fmt::format("\n{}:\n{}", title, flags);
    }
  }
  text += "\netcd flags for unsupported features. Only the default value is accepted:\n" +
          NamesText<OnlyDefault>();
  text +=
      "\netcd flags that are accepted but have no effect:\n" + NamesText<NoEffect, AlwaysDone>();
  return text;
}

}  // namespace conclave::server
