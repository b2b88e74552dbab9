#include "server/pages/flags_page.h"

#include <array>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "fmt/format.h"
#include "server/config/feature_gates.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

constexpr std::string_view kBegin =
    "# Server flags\n\n"
    "This page lists every flag of `conclave`. The last column says how etcd 3.7 differs, and is "
    "empty if etcd behaves the same.\n"
    "You can set a flag on the command line, in an `ETCD_*` environment variable or in a "
    "configuration file:\n"
    "see [starting a cluster](../operations/production.md).\n\n"
    "This page is generated from the server's flag table. To regenerate it, run:\n\n"
    "    CONCLAVE_UPDATE_PAGES=1 build/release/bin/pages_test\n";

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

struct Row {
  std::string value;  // the default
  std::string does;
};

std::string Code(std::string_view text) { return text.empty() ? "" : fmt::format("`{}`", text); }

Row RowOf(const Flag& flag) {
  const std::string value = Code(FlagText(flag, ServerConfig{}));
  return std::visit(
      [&](const auto& to) -> Row {
        using To = std::decay_t<decltype(to)>;
        if constexpr (std::is_same_v<To, NoEffect>) {
          return {"", fmt::format("Accepted, but has no effect: {}.", to.why)};
        } else if constexpr (std::is_same_v<To, AlwaysDone>) {
          return {value, fmt::format("Accepted, but changes nothing: {}.", to.what)};
        } else if constexpr (std::is_same_v<To, OnlyDefault>) {
          return {value, "Only the default value is accepted."};
        } else if constexpr (std::is_same_v<To, FeatureGates>) {
          return {value, fmt::format("{} [All gates](#feature-gates).", flag.help)};
        } else {
          return {value, Escaped(flag.help)};
        }
      },
      flag.target);
}

std::string Section(FlagGroup group, std::string_view title) {
  std::string text = fmt::format(
      "\n## {}\n\n"
      "| Flag | Default | Description | Difference in etcd |\n"
      "|---|---|---|---|\n",
      title);
  for (const Flag& flag : AllFlags()) {
    if (flag.group != group) continue;
    const Row row = RowOf(flag);
    text +=
        fmt::format("| `--{}` | {} | {} | {} |\n", flag.name, row.value, row.does, flag.differs);
  }
  return text;
}

std::string GatesSection() {
  std::string text =
      "\n## Feature gates\n\n"
      "Conclave accepts the feature gates of etcd 3.7.\n\n"
      "| Gate | Effect when enabled |\n"
      "|---|---|\n";
  for (const FeatureGate& gate : AllFeatureGates()) {
    text += fmt::format(
        "| `{}` | {} |\n", gate.name,
        gate.why_moot.empty() ? "as in etcd" : fmt::format("changes nothing: {}", gate.why_moot));
  }
  return text;
}

std::string KeysSection() {
  std::string text =
      "\n## Configuration file keys\n\n"
      "In a configuration file (`--config-file`), a flag's key is its name, with the following "
      "exceptions. A dot separates a section from its key.\n\n"
      "| Flag | Key |\n"
      "|---|---|\n";
  for (const Flag& flag : AllFlags()) {
    const std::string_view key = flag.YamlKey();
    if (flag.group == FlagGroup::kRetired || key == flag.name) continue;
    text += fmt::format("| `--{}` | {} |\n", flag.name, key.empty() ? "none" : Code(key));
  }
  return text;
}

}  // namespace

std::string FlagsPage() {
  std::string text(kBegin);
  for (const auto& [group, title] : kSections) text += Section(group, title);
  return text + GatesSection() + KeysSection();
}

}  // namespace conclave::server
