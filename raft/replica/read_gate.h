// Linearizable reads (ReadIndex, thesis 6.4): all reads that arrive between two drains share one
// read index; each runs once this member has applied that far. An index serves every read that
// arrived before it was requested. If a response is overdue (a lost message, a new leader, a slow
// link), the gate sends another request and uses whichever response comes first.
// On the raft lane.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/transport/error_values.h"

namespace conclave::server {

struct ReadGateOptions {
  Duration timeout = Seconds(7);  // then errors.timeout
  Duration retry_after = Milliseconds(500);
  raft::LogIndex applied = {};  // what the state machine holds from the start
  // First read id of this run. Those of all runs must differ, so that a late answer to an earlier
  // run is not taken for one to this: a random number below 2^63, so that ids only rise.
  uint64_t first_read_id = 1;
  size_t reads_max = 1 << 20;  // beyond it: too many requests
  raft::ErrorValues errors = {};
};

class ReadGate {
 public:
  // OK: the state at the time of the call holds everything that was acknowledged before Read was
  // called.
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  ReadGate(const ReadGateOptions& options, Executor* lane, absl::AnyInvocable<void()> wake_raft);
  ~ReadGate();
  ReadGate(const ReadGate&) = delete;
  ReadGate& operator=(const ReadGate&) = delete;

  void Read(Done done) { Add(std::move(done), /*awaits_apply=*/true); }
  // Like Read, but calls `done` as soon as a quorum has confirmed the leader. The state may then
  // lack entries that are committed.
  void ConfirmLeader(Done done) { Add(std::move(done), /*awaits_apply=*/false); }
  // While set, every read fails with it as soon as it would be answered: the state is wrong.
  void Refuse(const absl::Status& why) { refusal_ = why; }

  // The raft stage's side (RaftStageOwner).
  std::optional<raft::ReadId> TakeRead();
  void OnReady(const std::vector<raft::ReadReady>& ready);
  void OnFailed(const std::vector<raft::ReadFailed>& failed);
  void OnRoleChange(const raft::RoleChange& change);

  // The apply stage's side: everything up to `index` is applied and visible.
  void OnApplied(raft::LogIndex index);

  // Read indexes that did not come in ReadGateOptions::retry_after.
  uint64_t slow_total() const { return slow_total_; }

 private:
  struct Waiter {
    Instant deadline;
    Done done;
    bool awaits_apply = true;
  };
  struct Batch {
    Instant asked;
    std::vector<Waiter> waiters;
    bool overdue = false;
  };

  void Add(Done done, bool awaits_apply);
  void AwaitApply(Batch batch, raft::LogIndex index);
  // Moves the waiters that do not await apply into a batch that is due at once.
  void SplitOffConfirmed(Batch& batch);
  void EndRest();
  bool HasRequest() const { return leader_known_ && (ask_again_ || !waiting_.empty()); }
  void Tick();
  void ArmTimer();

  const ReadGateOptions options_;
  Executor* const lane_;
  absl::AnyInvocable<void()> wake_raft_;
  std::vector<Waiter> waiting_;                 // for a read index to be asked for
  std::vector<Waiter> resting_;                 // refused: asked again as Proposer does
  std::map<raft::ReadId, Batch> asked_;         // for the answer
  std::multimap<raft::LogIndex, Batch> ready_;  // for apply
  raft::ReadId last_read_;
  raft::LogIndex applied_;
  bool leader_known_ = false;
  bool ask_again_ = false;  // the newest batch in `asked_` is overdue
  absl::Status refusal_;
  size_t count_ = 0;
  uint64_t slow_total_ = 0;
  TimerId timer_ = 0;
};

}  // namespace conclave::server
