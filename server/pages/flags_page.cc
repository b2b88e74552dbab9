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
    "# Flags\n\n"
    "Every flag of `conclave`, and what etcd 3.7 does otherwise; an empty cell says that it is the "
    "same. [starting.md](../operations/starting.md#where-settings-come-from)\n"
    "tells how they are given: on the command line, as `ETCD_*` variables or in a file.\n\n"
    "This page is made from the program's own table. After a change of that:\n\n"
    "    CONCLAVE_UPDATE_PAGES=1 build/release/bin/pages_test\n";

constexpr std::array<std::pair<FlagGroup, std::string_view>, 9> kSections = {{
    {FlagGroup::kMember, "Member"},
    {FlagGroup::kClustering, "Clustering"},
    {FlagGroup::kSecurity, "Security"},
    {FlagGroup::kAuth, "Auth, limits and audit"},
    {FlagGroup::kMonitoring, "Monitoring and logging"},
    {FlagGroup::kFeatures, "Features"},
    {FlagGroup::kUnsafe, "Unsafe"},
    {FlagGroup::kOther, "Other"},
    {FlagGroup::kRetired, "Of older versions of etcd"},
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
          return {"", fmt::format("Accepted, without effect: {}.", to.why)};
        } else if constexpr (std::is_same_v<To, AlwaysDone>) {
          return {value, fmt::format("Accepted, and makes no difference: {}.", to.what)};
        } else if constexpr (std::is_same_v<To, OnlyDefault>) {
          return {value, "Any value but the default is refused."};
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
      "\n## {}\n\n| flag | default | what it does | etcd |\n|---|---|---|---|\n", title);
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
      "Those of etcd 3.7.\n\n"
      "| gate | if it is on |\n|---|---|\n";
  for (const FeatureGate& gate : AllFeatureGates()) {
    text += fmt::format(
        "| `{}` | {} |\n", gate.name,
        gate.why_moot.empty() ? "as in etcd" : fmt::format("changes nothing: {}", gate.why_moot));
  }
  return text;
}

std::string KeysSection() {
  std::string text =
      "\n## Keys in files\n\n"
      "In a file of settings (`--config-file`) a flag goes by its name, but for these; a dot "
      "stands "
      "between a section and its key.\n\n"
      "| flag | key |\n|---|---|\n";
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
