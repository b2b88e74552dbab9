// Adapts the user's StateMachine to the interface that a Replica drives. Commands are applied on
// the apply executor, and a flush saves a snapshot file. Called on the main event loop. It must
// outlive the tasks of all three executors.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/executor.h"
#include "conclave/raft.h"
#include "raft/library/member_table.h"
#include "raft/library/snapshot_store.h"
#include "raft/replica/state_machine.h"

namespace conclave::raft::library {

// None of the executors is owned. All but `main` may block.
struct Threads {
  Executor* main = nullptr;
  Executor* apply = nullptr;       // runs all code of the user
  Executor* background = nullptr;  // snapshot files
  Executor* names = nullptr;       // resolves host names
};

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
    virtual void OnSnapshotFailed(const absl::Status& why) = 0;
  };

  // `user` has the state of `snapshot`. Nothing is owned.
  UserMachine(NodeId member, const Threads& threads, raft::StateMachine* user, SnapshotStore* store,
              SnapshotFile::Shared snapshot);

  void SetObserver(Observer* observer) { observer_ = observer; }
  // Returns the table as of the last applied entry.
  const MemberTable& table() const { return table_; }
  // Returns the last entry that the user's state contains.
  uint64_t applied_index() const { return applied_index_; }

  absl::Status Check(std::string_view command) const override;
  bool IsControl(std::string_view command) const override;
  void Apply(std::vector<Entry> entries) override;
  Work Flush() override;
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
  void ApplyEntry(const Entry& entry, Batch& batch);

  void OnApplied(Batch batch);
  void Activate(const SnapshotFile::Shared& snapshot);
  void SetSnapshot(const SnapshotFile::Shared& snapshot);

  const NodeId member_;
  const Threads threads_;
  raft::StateMachine* const user_;
  SnapshotStore* const store_;
  Observer* observer_ = nullptr;
  SnapshotFile::Shared snapshot_;  // the newest durable one
  MemberTable table_;
  LogIndex installed_;      // of the last snapshot from another member
  SnapshotHeader applied_;  // belongs to the apply executor
  std::atomic<uint64_t> applied_index_;
};

}  // namespace conclave::raft::library
