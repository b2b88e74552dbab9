// Reads what people want to see of configurations: a list of them, and the reports of their
// readers. Each result has a bounded size. The coroutines run on the backend's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/keys.h"  // IWYU pragma: export
#include "client/documents/records.h"
#include "client/documents/store/backend.h"
#include "conclave/config_store.h"

namespace conclave::config {

struct Summary {
  std::string name = {};
  std::int64_t version = 0;
  std::int64_t revision = 0;
  std::string format = {};
  std::optional<Stage> stage = {};
  int instances = 0;
  int failing = 0;
  bool more_instances = false;  // some reports were not counted
};
struct Summaries {
  std::vector<Summary> configurations = {};
  bool more = false;
};
// Returns up to 50 configurations whose names start with `prefix`, sorted by name.
Co<absl::StatusOr<Summaries>> ReadSummaries(Backend& backend, std::string prefix);

struct Reports {
  std::vector<InstanceReport> instances = {};
  std::int64_t count = 0;  // of all reports
  bool conducted = false;  // a rollout controller is campaigning
};
// Returns up to 1,000 reports. One that cannot be parsed has the error as its reason.
Co<absl::StatusOr<Reports>> ReadReports(Backend& backend, std::string name);

}  // namespace conclave::config
