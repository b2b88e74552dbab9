// The JSON in the keys beside documents (docs/internals/configuration.md): log entries, stages of
// a roll-out, and reports of readers. Unknown fields are left for later releases. Plain values.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "conclave/config_store.h"

namespace conclave::config {

// The stage record: what ConfigStage shows of it, and the rest.
struct Stage : ConfigStage {
  std::string user = {};  // that published the version
  bool force = false;     // stages advance without evidence from readers
  // Instances that take part whatever their place is, if they have the labels in `only`.
  std::set<std::string> include = {};
  std::string id = {};       // as in ConfigLogEntry
  std::string note = {};     // why the stage has more than its share of the instances
  std::string stopped = {};  // why the rollout has stopped; the cluster does not advance it then
  // A new number asks the instances of the stage for a health check. 0 until the bake time ends.
  std::int64_t check = 0;
  std::set<std::string> unread = {};  // layers that had no reader at the start, and need none

  friend bool operator==(const Stage&, const Stage&) = default;
};

// The report record: what ConfigInstance shows of it, and the rest.
struct InstanceReport : ConfigInstance {
  // The layers that the reader asks for, whether they exist or not. Readers of earlier releases
  // report none, and ignore Stage::include.
  std::optional<std::vector<std::string>> layers = {};
  bool shared_name = false;  // the reader has found another live process with its name
  // With a staged version: the last Stage::check that the instance has passed, or 0. Readers of
  // earlier releases report none.
  std::optional<std::int64_t> checked = {};
  bool unhealthy_before = false;  // it is `failing`, but was not healthy with its previous version
  bool health_check = false;  // a check of the service, and not only of the process, sets its state
  std::string trouble = {};   // a fault of the reader itself, such as a cache that it cannot write

  friend bool operator==(const InstanceReport&, const InstanceReport&) = default;
};

// The number of a version is in the key of its entry, the name of an instance in that of its
// report. Texts that are not UTF-8 lose the bytes that JSON cannot hold.
std::string ToJson(const ConfigLogEntry& entry, bool emergency = false);
std::string ToJson(const Stage& stage);
std::string ToJson(const InstanceReport& report);
std::string ToJson(const ConfigInstance& instance);

// Returns true if the log entry is that of an emergency change.
bool IsEmergencyEntry(std::string_view json);

// InvalidArgument: not what the functions above write.
absl::StatusOr<ConfigLogEntry> ParseVersion(std::string_view json);
absl::StatusOr<Stage> ParseStage(std::string_view json);
absl::StatusOr<InstanceReport> ParseInstance(std::string_view json);

// Returns the report under a key of ReportsPrefix. If it is unreadable, it has no state and its
// reason is the error.
InstanceReport ReportOf(std::string_view name, const KeyValue& pair);

}  // namespace conclave::config
