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

  // A save has these three steps. The first two may run on any thread, after the last save's
  // Commit. Returns the empty file for SnapshotFile::Write.
  absl::StatusOr<std::unique_ptr<File>> BeginSave() const;
  // Verifies and syncs that file, unless `written` is an error.
  absl::StatusOr<SnapshotFile::Shared> FinishSave(const absl::Status& written) const;
  // Makes `saved` the current snapshot, unless that is newer, and returns the current one. If
  // `saved` is an error, removes the file.
  absl::StatusOr<SnapshotFile::Shared> Commit(const absl::StatusOr<SnapshotFile::Shared>& saved);
  // Runs all three steps. An `installed` snapshot replaces a log that ends before it.
  absl::StatusOr<SnapshotFile::Shared> Save(const SnapshotHeader& header, const StateWriter& state,
                                            bool installed = false);

  // Returns the sender of a snapshot, whose Read calls `corrupt` if the file is unusable. Any
  // thread; does not block.
  static std::unique_ptr<server::OutgoingSnapshot> Send(
      SnapshotFile::Shared snapshot, std::function<void()> corrupt = [] {});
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
