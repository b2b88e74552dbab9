// A snapshot of the user's state machine in one file, with its log position, the member table and a
// checksum (docs/internals/storage.md). All functions block, except the accessors. Several threads
// may read one file.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "conclave/raft.h"
#include "raft/library/member_table.h"
#include "raft/replica/state_machine.h"

namespace conclave::raft::library {

struct SnapshotHeader {
  server::StatePosition position;
  MemberTable table;
};

using StateWriter = std::function<absl::Status(std::ostream& out)>;

// Returns the result of SaveInBackground. If that throws, returns a view that throws the exception.
StateWriter ViewOf(const StateMachine& machine);
// Returns that view, or else a function that calls Save.
StateWriter WriterOf(const StateMachine& machine);
// Calls `state`, and returns its exception as Aborted.
absl::Status WriteState(const StateWriter& state, std::ostream& out);

class SnapshotFile {
 public:
  using Shared = std::shared_ptr<SnapshotFile>;

  // Opens `path` as an empty file.
  static absl::StatusOr<std::unique_ptr<File>> Create(FileSystem& fs, const std::string& path);
  // Writes a snapshot, but does not sync it. `state` is null at index 0. Its stream fails once
  // `cancelled` is set.
  static absl::Status Write(File& file, const SnapshotHeader& header, const StateWriter& state,
                            const std::atomic<bool>& cancelled);
  // Opens a snapshot and verifies all of it. Returns DataLoss if it is corrupt.
  static absl::StatusOr<Shared> Open(FileSystem& fs, const std::string& path);

  const SnapshotHeader& header() const { return header_; }
  LogIndex index() const { return header_.position.index; }
  uint64_t size() const { return size_; }
  // Returns true if the snapshot came from another member.
  bool installed() const { return installed_; }
  File& file() { return *file_; }

  // Reads the whole file again. Returns DataLoss if it is corrupt.
  absl::Status Verify() const;
  // Records that the snapshot came from another member, but does not sync that.
  absl::Status MarkInstalled();
  // Replaces the state of `machine`, except at index 0. Returns its error, or that of the disk.
  absl::Status Restore(StateMachine& machine);

 private:
  absl::Status ReadHeader();

  std::unique_ptr<File> file_;
  uint64_t size_ = 0;
  uint64_t state_offset_ = 0;
  bool installed_ = false;
  SnapshotHeader header_;
};

}  // namespace conclave::raft::library
