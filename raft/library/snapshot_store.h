// The snapshot files in a member's directory: the current one, one that is being saved, and one
// that is being received. A new one replaces the current one by a rename. All functions block.
// After Open, only the background executor calls them, except where noted.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "raft/library/snapshot_file.h"
#include "raft/replica/state_machine.h"

namespace conclave::raft::library {

class SnapshotStore {
 public:
  SnapshotStore(FileSystem* fs, const std::string& directory);

  bool Exists() const { return fs_->Exists(current_path_); }
  // Opens the current snapshot, and removes unfinished ones. Returns NotFound if there is none.
  absl::StatusOr<SnapshotFile::Shared> Open();

  // Writes a snapshot for Commit. Any thread, once the previous Commit has returned.
  absl::Status Save(const SnapshotHeader& header, const StateMachine* machine) const;
  // Makes the saved snapshot the current one and returns it, unless the current one is as new.
  absl::StatusOr<SnapshotFile::Shared> Commit();

  // Returns the sender of a snapshot. Any thread; does not block.
  static std::unique_ptr<server::OutgoingSnapshot> Send(SnapshotFile::Shared snapshot);
  // Returns the receiver of a snapshot, whose Activate calls `activate`. Any thread; does not
  // block.
  std::unique_ptr<server::IncomingSnapshot> Receive(
      std::function<void(SnapshotFile::Shared)> activate);

 private:
  class Receiver;

  absl::Status MakeCurrent(const std::string& path, const SnapshotFile::Shared& snapshot);
  absl::Status RemoveIfPresent(const std::string& path) const;

  FileSystem* const fs_;
  const std::string current_path_;
  const std::string saved_path_;
  const std::string received_path_;
  SnapshotFile::Shared current_;
};

}  // namespace conclave::raft::library
