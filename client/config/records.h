// What the keys beside the documents hold, as JSON (docs/configuration.md): log entries, stages of
// a roll-out, and reports of readers. Unknown fields are left for later releases. Plain values.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "conclave/config_store.h"

namespace conclave::config {

// The stage record: what ConfigStage shows of it, and the rest.
struct Stage : ConfigStage {
  std::string user = {};  // that published the version
  bool force = false;     // stages advance without evidence from readers

  friend bool operator==(const Stage&, const Stage&) = default;
};

// The number of a version is in the key of its entry, the name of an instance in that of its
// report. Texts that are not UTF-8 lose the bytes that JSON cannot hold.
std::string ToJson(const ConfigLogEntry& entry);
std::string ToJson(const Stage& stage);
std::string ToJson(const ConfigInstance& instance);

// InvalidArgument: not what the functions above write.
absl::StatusOr<ConfigLogEntry> ParseVersion(std::string_view json);
absl::StatusOr<Stage> ParseStage(std::string_view json);
absl::StatusOr<ConfigInstance> ParseInstance(std::string_view json);

}  // namespace conclave::config
