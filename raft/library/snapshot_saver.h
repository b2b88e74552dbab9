// Decides when a member saves a snapshot, and saves one at a time. Only the user's Save or
// SaveInBackground occupies the apply executor. Called on the main event loop. It must outlive the
// tasks of all executors.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>
#include "raft/library/host.h"
#include "raft/library/reply.h"
#include "raft/library/snapshot_store.h"
#include "raft/library/user_machine.h"

namespace conclave::raft::library {

// The snapshot options, with defaults for those that are unset.
struct SnapshotInterval {
  static SnapshotInterval Of(const Options& options);

  uint64_t entries = 0;
  uint64_t bytes = 0;
  uint64_t log_percent = 0;
  bool follows_state = false;  // no option is set
};

class SnapshotSaver {
 public:
  using Result = absl::StatusOr<uint64_t>;  // the snapshot's index

  // What the log in memory requires of a member whose last save has failed. Each step takes twice
  // the bytes between two snapshots. Followers stop last, so that they still commit the leader's
  // entries if the saves of all members fail.
  enum class Overrun { kNone, kHandOver, kLeaderStops, kFollowerStops };

  // Calls `finished` after each save. Nothing is owned.
  SnapshotSaver(const Host& host, UserMachine* machine, SnapshotStore* store,
                std::function<void(const Result&)> finished);

  // Counts applied entries, and saves if they have reached the limits.
  void OnApplied(LogIndex index, size_t bytes);
  // Counts from a snapshot of another member.
  void OnRestored(LogIndex index);
  // Saves now, or after the save in progress.
  void Save(Reply<Result> reply);
  Overrun overrun() const;
  // Retries a failed save during an overrun, when entries may no longer arrive to make one due.
  void Tick();
  // Aborts the save in progress, for a member that stops.
  void Cancel() { cancelled_ = true; }

 private:
  // The steps of a save use it in turn.
  struct Job {
    absl::StatusOr<std::unique_ptr<File>> file;
    SnapshotHeader header;
    StateWriter view;
    absl::Status written;
    absl::StatusOr<SnapshotFile::Shared> saved;
    std::vector<Reply<Result>> replies;
  };

  // Returns the bytes of log that Options::snapshot_log_percent asks for.
  uint64_t ProportionalBytes() const;
  // Returns the bytes of log that a save waits for by default. Returns 0 after a failed save, so
  // that the retry is not postponed.
  uint64_t DefaultAllowance() const;
  bool IsDue() const;
  void StartIfWanted();
  void RunStep(size_t step);
  void CreateFile();
  void CaptureState();
  void WriteFile();
  void Commit();
  void Finish();

  const Host& host_;
  const SnapshotInterval interval_;
  UserMachine* const machine_;
  SnapshotStore* const store_;
  const std::function<void(const Result&)> finished_;
  LogIndex applied_;
  LogIndex counted_from_;
  uint64_t bytes_ = 0;                  // applied after counted_from_
  uint64_t unsaved_bytes_ = 0;          // before counted_from_, less the default allowance
  std::optional<Instant> failed_at_;    // unless a snapshot has followed
  std::vector<Reply<Result>> waiting_;  // for the next save
  std::unique_ptr<Job> job_;
  std::atomic<bool> cancelled_ = false;
};

}  // namespace conclave::raft::library
