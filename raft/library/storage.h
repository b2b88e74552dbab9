// A member's directory: its lock, its WAL and its snapshots. Opened before the member's threads
// start.
#pragma once

#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "conclave/raft.h"
#include "raft/library/snapshot_store.h"
#include "raft/wal/wal.h"

namespace conclave::raft::library {

struct Storage {
  using Founders = absl::FunctionRef<absl::StatusOr<Addresses>()>;

  // Opens the directory. If it has no data, creates that of the cluster which `founders` returns,
  // with `new_data_id`. The WAL's callbacks run on `main`. Blocks, and returns the errors of
  // Node::Start.
  absl::Status Open(FileSystem& fs, const Options& options, Executor* main, uint64_t new_data_id,
                    Founders founders);
  // Makes the data that Open has created permanent. Until then the next Open creates it again, so a
  // start that fails does not fix the cluster's founders. The member must not vote before.
  static absl::Status Confirm(FileSystem& fs, const Options& options);

  std::unique_ptr<DirectoryLock> lock;
  uint64_t data_id = 0;  // tells this directory from an earlier one of the same member
  std::unique_ptr<SnapshotStore> snapshots;
  SnapshotFile::Shared snapshot;  // as found
  std::unique_ptr<Wal> wal;
  RecoveredState recovered;
};

}  // namespace conclave::raft::library
