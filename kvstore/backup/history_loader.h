// Makes the rows of a store's keys and history out of the changes in a snapshot, without a lookup.
//
// 1. It reads the changes, and sorts them by key.
// 2. In that order, each change follows the one that it replaces. This gives the latest records,
//    the history pointers, the totals and the attachments to leases.
// 3. It reads the changes again, and writes each as an event that names the replaced one.
//
// Memory is bounded. The temporary files hold the keys and the small values. A second thread writes
// the rows. Blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kvstore/backup/store_builder.h"
#include "kvstore/engine/engine_loader.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {

struct HistorySource {
  // Gets a change without its `previous`. An error ends the reading.
  using Visit = absl::FunctionRef<absl::Status(const EventView& change)>;

  // Visits all changes in the order of their revisions. Runs twice.
  std::function<absl::Status(Visit)> read;
  std::function<bool(int64_t lease)> has_lease;
  BackupCompaction compaction = {};
  BuiltSum sum = {};   // of the parts that precede the changes
  uint64_t bytes = 0;  // of all keys and values, roughly
  size_t sort_bytes = 32 << 20;
  // Gets the part of the work that is done, if it is set.
  std::function<void(uint64_t done, uint64_t total)> progress = nullptr;
};

// Returns the errors of the source, the loader and the disk. Does not finish the loader.
absl::StatusOr<LoadedHistory> LoadHistory(const HistorySource& source, EngineLoader& loader);

}  // namespace conclave::kv
