#include "server/pages/flags_page.h"

#include <array>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/feature_gates.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

constexpr std::string_view kBegin =
    "# Server flags\n\n"
    "This page lists every flag of `conclave`. The last column says how etcd 3.7 differs, and is "
    "empty if etcd behaves the same.\n"
    "You can set a flag on the command line, in an `ETCD_*` environment variable or in a "
    "[configuration file](#configuration-file-keys).\n"
    "`pages_test` generates this page from the server's flag table.\n";

constexpr std::array<std::pair<FlagGroup, std::string_view>, 10> kSections = {{
    {FlagGroup::kMember, "Member"},
    {FlagGroup::kClustering, "Clustering"},
    {FlagGroup::kSecurity, "Security"},
    {FlagGroup::kAuth, "Authentication, rate limits and audit log"},
    {FlagGroup::kZooKeeper, "ZooKeeper clients"},
    {FlagGroup::kMonitoring, "Monitoring and logging"},
    {FlagGroup::kFeatures, "Features"},
    {FlagGroup::kUnsafe, "Unsafe"},
    {FlagGroup::kOther, "Other"},
    {FlagGroup::kRetired, "Flags of older etcd versions"},
}};

// A browser would take <name> for a tag.
std::string Escaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '<') {
      escaped += "&lt;";
    } else {
      escaped += c;
    }
  }
  return escaped;
}

std::string Code(std::string_view text) { return text.empty() ? "" : fmt::format("`{}`", text); }

template <typename... Targets>
bool TargetsOneOf(const Flag& flag) {
  return (std::holds_alternative<Targets>(flag.target) || ...);
}

std::string Section(FlagGroup group, std::string_view title) {
  std::string rows;
  for (const Flag& flag : AllFlags()) {
    if (flag.group != group || TargetsOneOf<NoEffect, AlwaysDone, OnlyDefault>(flag)) continue;
    rows += fmt::format("| `--{}` | {} | {} | {} |\n", flag.name,
                        Code(FlagText(flag, ServerConfig{})), Escaped(flag.help), flag.differs);
  }
  if (rows.empty()) return "";
  return fmt::format(
      "\n## {}\n\n| Flag | Default | Description | Difference in etcd |\n|---|---|---|---|\n{}",
      title, rows);
}

// Returns the names as a sentence, with the only accepted value where there is one.
template <typename Target>
std::string NamesOf() {
  std::vector<std::string> names;
  for (const Flag& flag : AllFlags()) {
    if (!TargetsOneOf<Target>(flag)) continue;
    const std::string value = TargetsOneOf<OnlyDefault>(flag) ? FlagText(flag, ServerConfig{}) : "";
    names.push_back(fmt::format("`--{}{}{}`", flag.name, value.empty() ? "" : "=", value));
  }
  return fmt::format("{}.\n", fmt::join(names, ", "));
}

std::string WithoutEffectSection() {
  std::vector<std::string> effective;
  std::vector<std::string> moot;
  for (const FeatureGate& gate : AllFeatureGates()) {
    (gate.why_moot.empty() ? effective : moot).push_back(Code(gate.name));
  }
  return fmt::format(
      "\n## Flags without effect\n\n"
      "These etcd flags are ignored, with a warning that gives the reason:\n{}\n"
      "These ask for what Conclave always does, and cannot disable it:\n{}\n"
      "These accept only the value shown, or an empty one if none is shown:\n{}"
      "\n## Feature gates\n\n"
      "These gates work as in etcd: {}.\nThe others change nothing: {}.\n",
      NamesOf<NoEffect>(), NamesOf<AlwaysDone>(), NamesOf<OnlyDefault>(),
      fmt::join(effective, ", "), fmt::join(moot, ", "));
}

std::string KeysSection() {
  std::string text =
      "\n## Configuration file keys\n\n"
      "In a configuration file (`--config-file`), a flag's key is its name, with the following "
      "exceptions. A dot separates a section from its key.\n\n"
      "| Flag | Key |\n"
      "|---|---|\n";
  std::vector<std::string> without_key;
  for (const Flag& flag : AllFlags()) {
    const std::string_view key = flag.YamlKey();
    if (flag.group == FlagGroup::kRetired || key == flag.name) continue;
    if (key.empty()) {
      without_key.push_back(fmt::format("`--{}`", flag.name));
    } else if (!TargetsOneOf<NoEffect, AlwaysDone, OnlyDefault>(flag)) {
      text += fmt::format("| `--{}` | `{}` |\n", flag.name, key);
    }
  }
  return text +
         fmt::format("\nFlags without effect have etcd's keys. These flags have no key: {}.\n",
                     fmt::join(without_key, ", "));
}

}  // namespace

std::string FlagsPage() {
  std::string text(kBegin);
  for (const auto& [group, title] : kSections) text += Section(group, title);
  return text + WithoutEffectSection() + KeysSection();
}

}  // namespace conclave::server
