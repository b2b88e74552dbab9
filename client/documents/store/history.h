// The log of a configuration's versions: how it is read, and which version a rollback restores.
// The coroutines run on the backend's executor.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "conclave/config_store.h"

namespace conclave::config {

inline constexpr std::int64_t kVersionsKept = 100;

// Returns a log entry. One that cannot be parsed has no documents, and the error as its reason.
ConfigLogEntry EntryOf(const KeyValue& pair);

// An entry can have a megabyte, so the log is read in pages.
inline constexpr std::int64_t kLogPageMax = 20;
struct LogPage {
  std::vector<ConfigLogEntry> entries = {};  // the newest first
  bool more = false;
};
// Returns at most `limit` entries with numbers below `before`. With 0 it starts at the newest.
Co<absl::StatusOr<LogPage>> ReadLogPage(Backend& backend, std::string name, std::int64_t before,
                                        std::int64_t limit);

// Returns at most `limit` entries, the newest first. 0 means all.
Co<absl::StatusOr<std::vector<ConfigLogEntry>>> History(Backend& backend, std::string name,
                                                        std::int64_t limit);

// Returns the recorded `format`, or the one in which `name` is read without a record.
std::string_view EffectiveFormat(std::string_view name, std::string_view format);

// Returns the entry that a rollback from `present` restores, or null if there is none. It skips
// abandoned rollouts, deletions, versions with the texts and format of `present`, and those that an
// earlier rollback removed. `history` has the newest entry first.
const ConfigLogEntry* PreviousVersion(const std::vector<ConfigLogEntry>& history,
                                      const ConfigLogEntry& present);

}  // namespace conclave::config
