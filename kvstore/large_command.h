// Applies a command that deletes many keys without blocking the main event loop (storage.md).
// Another thread applies it to a temporary store on a view of the engine. The real store serves its
// earlier state meanwhile, and then takes over the outcome in one step. Both stores run the same
// code, so rows, results and hashes do not depend on which of them applies a command.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/key_totals.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/mvcc/operation_counts.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/store.h"
#include "kvstore/watch/key_range.h"

namespace conclave::kv {

struct LargeCommand {
  uint64_t index = 0;
  uint64_t term = 0;
  std::string command;
  bool want_response = false;
  std::optional<int64_t> revoked_lease;
  bool started = false;

  // The other thread owns the fields below until it sets `finished`.
  std::atomic<bool> finished = false;
  ApplyResult result;
  absl::AnyInvocable<void()> write;  // from Engine::PrepareWrite
  int64_t revision = 0;
  uint64_t chain = 0;
  uint64_t kept_bytes = 0;
  KeyTotals totals;
  OperationCounts counts;
  LeaseSizes lease_changes;
  KeyRange changed;
  std::vector<SharedRevisionEvents> events;  // only for StoreOptions::recorder
};

// Returns true if the range deletes among `keys` are at least as much work as deleting
// `limit` short keys. Reads at most that many keys.
bool DeletesMany(const Latest& latest, const RequestKeys& keys, size_t limit);
// Returns the same for the revoke of a lease with these keys.
bool DeletesMany(const std::vector<std::string>& lease_keys, size_t limit);

}  // namespace conclave::kv
