// A member's directory: its lock, its WAL and its snapshots (docs/internals/storage.md). All
// functions block.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include "absl/status/statusor.h"
#include "raft/library/host.h"
#include "raft/library/snapshot_store.h"
#include "raft/wal/wal.h"

namespace conclave::raft::library {

struct Storage {
  enum class Purpose { kStart, kCreate, kRecover };  // the function of Node

  // Opens the directory, and creates its data if `purpose` and the other members allow it. Returns
  // the errors of that function of Node.
  absl::Status Open(const Host& host, Purpose purpose);
  // Creates the WAL of a recovery that has found only a snapshot, and removes the data ID.
  absl::Status StartLogAtSnapshot(const Host& host);
  // Makes the data that Open has created permanent. Until then the next Open creates it again, so a
  // start that fails does not fix the cluster's founders. The member must not vote before.
  static absl::Status Confirm(const Host& host);
  // Stores the data ID, without which the member does not start.
  static absl::Status WriteDataId(const Host& host, uint64_t id);
  // Forgets what ties the data to the cluster from before a recovery.
  static absl::Status BeginNewHistory(const Host& host);
  // Makes every later start fail with `reason`.
  static absl::Status Supersede(const Host& host, std::string_view reason);
  // Records, without a sync, that the next start may apply the log up to `entry`. Apply executor.
  void MarkApplied(const Entry& entry);

  std::unique_ptr<DirectoryLock> lock;
  uint64_t data_id = 0;      // tells this directory from an earlier one of the same member
  uint64_t recovery_id = 0;  // of the cluster when this member joined it
  std::unique_ptr<SnapshotStore> snapshots;
  SnapshotFile::Shared snapshot;  // as found
  std::unique_ptr<Wal> wal;       // null if a recovery has found none
  RecoveredState recovered;

 private:
  absl::Status CreateIfEmpty(const Host& host, Purpose purpose);
  absl::Status OpenLog(const Host& host, bool recovering);
  void ReadAppliedMark(const Host& host);

  std::unique_ptr<File> applied_file_;  // null if the disk had no space for it
  LogIndex marked_;                     // by an earlier run
};

}  // namespace conclave::raft::library
