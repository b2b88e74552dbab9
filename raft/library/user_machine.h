// Adapts the user's StateMachine to the interface that a Replica drives. The apply executor works
// through a queue of entries in short batches, so that queries and callbacks run in between. Called
// on the main event loop, except where noted. It must outlive the tasks of all executors.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/raft.h"
#include "raft/library/host.h"
#include "raft/library/member_table.h"
#include "raft/library/storage.h"
#include "raft/replica/state_machine.h"

namespace conclave::raft::library {

// Applies the entry after `applied` to `user` or to the member table. Returns its envelope, if it
// has one, and sets `result` for a command of the user. Apply executor.
std::optional<Envelope> ApplyTo(raft::StateMachine& user, SnapshotHeader& applied,
                                const Entry& entry, std::string& result);

class UserMachine : public server::StateMachine {
 public:
  // Called on the main event loop.
  class Observer {
   public:
    virtual ~Observer() = default;
    // Reports the result of a command that this member has proposed.
    virtual void OnResult(uint64_t request_id, std::string result) = 0;
    virtual void OnTableChanged() = 0;
    // Reports applied entries, after their results.
    virtual void OnApplied(const Entry& last, size_t bytes) = 0;
    // Reports that the user's Restore has finished with another member's snapshot.
    virtual void OnRestored(LogIndex index) = 0;
    // Reports that the current snapshot cannot be sent.
    virtual void OnSnapshotCorrupt() = 0;
  };

  // Takes the snapshot of `storage`, whose state `user` has. Nothing else is owned.
  UserMachine(const Host& host, raft::StateMachine* user, Storage* storage, Observer* observer);

  // Returns the table as of the last applied entry.
  const MemberTable& table() const { return table_; }
  // Returns the last entry that the user's state contains.
  uint64_t applied_index() const { return applied_index_; }
  // Returns the number of entries that wait for the apply executor.
  size_t queued() const;
  // Returns false while the user's state lacks an installed snapshot, or entries that it had before
  // the restart.
  bool IsCurrent() const { return reported_ >= current_from_; }
  // Runs `task` once the user's state has all that it now lacks for IsCurrent.
  void WhenCurrent(Task task);
  // Drops the queued work, for a member that stops.
  void Cancel();

  // The newest durable snapshot.
  const SnapshotFile& snapshot() const { return *snapshot_; }
  void SetSnapshot(const SnapshotFile::Shared& snapshot);

  // The user's state and its position. Only for the apply executor.
  const raft::StateMachine& user() const { return *user_; }
  const SnapshotHeader& applied() const { return applied_; }

  absl::Status Check(std::string_view command) const override;
  bool IsControl(std::string_view command) const override;
  void Apply(std::vector<Entry> entries) override;
  // The replica's limits are infinite, because SnapshotSaver decides when to save.
  Work Flush() override { return nullptr; }
  server::StatePosition SnapshotPosition() const override { return snapshot_->header().position; }
  std::unique_ptr<server::OutgoingSnapshot> ReadSnapshot() override;
  std::unique_ptr<server::IncomingSnapshot> ReceiveSnapshot() override;

 private:
  struct Batch {
    Entry last;
    size_t bytes = 0;
    std::vector<std::pair<uint64_t, std::string>> results;  // by request ID
    std::optional<MemberTable> table;                       // if it has changed
  };

  // On the apply executor.
  void RunQueue();
  void Restore(SnapshotFile& snapshot);
  void ApplyBatch();
  // Moves the next entry to `entry`. Returns false if there is none, or a snapshot comes first.
  bool TakeEntry(Entry& entry);
  void ApplyEntry(const Entry& entry, Batch& batch);

  // Posts RunQueue if it has work and is not posted. Requires mutex_.
  void Schedule();
  void OnApplied(Batch batch);
  void OnReached(LogIndex index);
  void Activate(const SnapshotFile::Shared& snapshot);

  const Host& host_;
  raft::StateMachine* const user_;
  Storage* const storage_;
  Observer* const observer_;
  SnapshotFile::Shared snapshot_;
  MemberTable table_;
  LogIndex installed_;  // of the last snapshot from another member
  LogIndex reported_;   // by the apply executor
  LogIndex current_from_;
  std::multimap<LogIndex, Task> waiting_;  // by the entry that they need
  SnapshotHeader applied_;                 // belongs to the apply executor
  std::atomic<uint64_t> applied_index_;

  mutable std::mutex mutex_;  // guards the rest
  SnapshotFile::Shared to_restore_;
  std::deque<Entry> queue_;  // follows to_restore_; bounded by the replica's flow control
  bool scheduled_ = false;
};

}  // namespace conclave::raft::library
