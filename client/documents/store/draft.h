// What an update does to one configuration: its new texts, format and schema, whether they are
// valid, and the operations that write them. Pure functions, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "client/documents/records.h"
#include "client/documents/store/reading.h"
#include "conclave/config_store.h"
#include "conclave/txn.h"

namespace conclave::config {

// What the log records of every version of one update.
struct Origin {
  std::string user = {};
  std::string time = {};
  std::int64_t restores = 0;
  std::string id = {};
  std::set<std::string> unread = {};  // for Stage
};

struct VersionDraft {
  Reading reading = {};
  ConfigResult result = {};
  std::optional<std::string> schema = {};  // after the update
  // The log entries to write, in the order of their numbers.
  std::optional<ConfigLogEntry> abandoned = {};  // the rollout that the update ends
  std::optional<ConfigLogEntry> by_hand = {};    // texts that no publish has logged
  std::optional<ConfigLogEntry> version = {};
  std::optional<Stage> stage = {};  // `version` is rolled out instead of put in force
  bool emergency = false;           // the log marks `version` as an emergency change
};

// Returns InvalidArgument for an update that is wrong whatever the store holds.
absl::Status CheckUpdate(const ConfigUpdate& update);

// Applies the update to `reading`, which comes from ReadWhole, and validates the result. May take
// seconds. Fails as ConfigStore::Apply does.
absl::StatusOr<VersionDraft> MakeDraft(Reading reading, const ConfigUpdate& update,
                                       const Origin& origin);

// Adds the operations that commit the draft. An unchanged one has none.
void AddWrites(const VersionDraft& draft, Txn& txn);

// Returns Aborted, with the change that an update conflicts with.
absl::Status Conflict(const Reading& reading);

// Returns "ACTION by AUTHOR: REASON", without the parts that are empty.
std::string Signed(std::string action, const ConfigChange& change);

// Returns the log entry for a rollout that ends before it is in force.
ConfigLogEntry Abandoned(const Reading& reading, const Stage& stage, std::string reason);

}  // namespace conclave::config
