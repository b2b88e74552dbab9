// The keys of a configuration. docs/internals/configuration.md describes them for programs
// in any language. Pure functions, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace conclave::config {

// InvalidArgument: no configuration can be called so.
absl::Status CheckName(std::string_view name);

// The document NAME, or one of its layers: "checkout@eu".
std::string DocumentKey(std::string_view name);
// What the keys of its layers begin with.
std::string LayersPrefix(std::string_view name);
std::string SchemaKey(std::string_view name);
std::string FormatKey(std::string_view name);
std::string StageKey(std::string_view name);
std::string AppliedKey(std::string_view name);
std::string LogKey(std::string_view name);
std::string LogPrefix(std::string_view name);
std::string LogEntryKey(std::string_view name, std::int64_t version);
// What the reports of its readers begin with; those of one instance with the second.
std::string ReportsPrefix(std::string_view name);
std::string ReportsPrefix(std::string_view name, std::string_view instance);
// Its conductors elect one under this name.
std::string ConductorsName(std::string_view name);

// "checkout@eu" is the layer "eu" of "checkout"; of the document itself the layer is empty.
struct LayerName {
  std::string name;
  std::string layer;
};
LayerName SplitLayer(std::string_view document);

// 0: the key is no log entry's.
std::int64_t VersionOfLogKey(std::string_view key);
// The instance whose report stands under the key.
std::string InstanceOfReport(std::string_view name, std::string_view key);

}  // namespace conclave::config
