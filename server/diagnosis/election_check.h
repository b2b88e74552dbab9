// The check "elections", which finds keys that block an election or lock. Candidates wait for every
// older key under NAME/, including one that is not a candidate. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "client/health/check.h"
#include "server/diagnosis/facts.h"

namespace conclave::server::diagnosis {

struct QueueEntry {
  std::string key;
  int64_t lease = 0;
  int64_t create_revision = 0;
};

// Returns NAME if `key` is NAME/LEASE or NAME/hold-at-least, and otherwise an empty string. The
// result points into `key`.
std::string_view QueueNameOf(std::string_view key, int64_t lease);

// Returns NAME if `folder` is NAME/read or NAME/write, and otherwise an empty string. A key in such
// a folder belongs to the read-write lock NAME if it has the value kRwMutexValue.
std::string_view RwMutexNameOf(std::string_view folder);
inline constexpr std::string_view kRwMutexValue = "rwmutex";

// Returns the key that blocks the queue or will block it, or nothing for a healthy queue. `entries`
// are keys under NAME/, and include a candidate. Unless they are all of them (`is_complete`), only
// a key without a lease is reported, because the other cases depend on all candidates.
std::optional<BlockedQueue> FindBlockingKey(std::string_view name,
                                            std::span<const QueueEntry> entries, bool is_complete);

// Returns the check. Its texts are printable ASCII for any key.
health::Check ElectionCheck(const ClusterFacts& facts);

}  // namespace conclave::server::diagnosis
