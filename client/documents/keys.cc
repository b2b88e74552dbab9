#include "client/documents/keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace conclave::config {

absl::Status CheckName(std::string_view name) {
  if (name.empty()) return absl::InvalidArgumentError("a configuration needs a name");
  if (name.find('@') != std::string_view::npos) {
    return absl::InvalidArgumentError(
        "the name of a configuration cannot contain '@', which marks a layer");
  }
  const bool controls = std::any_of(name.begin(), name.end(), [](char c) {
    return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
  });
  if (controls) {
    return absl::InvalidArgumentError(
        "the name of a configuration cannot contain control characters");
  }
  return absl::OkStatus();
}

std::string DocumentKey(std::string_view name) { return fmt::format("config/{}", name); }
std::string LayersPrefix(std::string_view name) { return fmt::format("config/{}@", name); }
std::string SchemaKey(std::string_view name) { return fmt::format("config.schema/{}", name); }
std::string FormatKey(std::string_view name) { return fmt::format("config.format/{}", name); }
std::string StageKey(std::string_view name) { return fmt::format("config.stage/{}", name); }
std::string AppliedKey(std::string_view name) { return fmt::format("config.applied/{}", name); }
std::string LogKey(std::string_view name) { return fmt::format("config.log/{}", name); }
std::string LogPrefix(std::string_view name) { return fmt::format("config.log/{}@", name); }
std::string LogEntryKey(std::string_view name, std::int64_t version) {
  return fmt::format("config.log/{}@{:010}", name, version);
}
std::string ReportsPrefix(std::string_view name) { return fmt::format("config.seen/{}@", name); }
std::string ReportsPrefix(std::string_view name, std::string_view instance) {
  return fmt::format("config.seen/{}@{}/", name, instance);
}
std::string ConductorsName(std::string_view name) {
  // The election's prefix ends in a slash, and that of "app" must not contain that of "app/sub".
  std::string flat(name);
  std::ranges::replace(flat, '/', '@');
  return "config.conductor/" + flat;
}

LayerName SplitLayer(std::string_view document) {
  const std::size_t at = document.find('@');
  if (at == std::string_view::npos) return {.name = std::string(document), .layer = ""};
  return {.name = std::string(document.substr(0, at)),
          .layer = std::string(document.substr(at + 1))};
}

std::int64_t VersionOfLogKey(std::string_view key) {
  const std::size_t at = key.rfind('@');
  if (at == std::string_view::npos) return 0;
  std::int64_t version = 0;
  const char* const end = key.data() + key.size();
  const auto [last, error] = std::from_chars(key.data() + at + 1, end, version);
  return error == std::errc() && last == end && version > 0 ? version : 0;
}

std::string InstanceOfReport(std::string_view name, std::string_view key) {
  key.remove_prefix(std::min(key.size(), ReportsPrefix(name).size()));
  return std::string(key.substr(0, key.rfind('/')));
}

}  // namespace conclave::config
