// The raft lane's stage: it feeds the core with everything that happened since the last drain,
// takes its output once and carries it out (docs/architecture.md). All functions and callbacks run
// on the raft lane. It never waits: the log syncs by callback, the transport drops rather than
// blocks, apply is handed whole batches.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/replica/flow_control.h"
#include "raft/replica/log_watchdog.h"
#include "raft/replica/pre_vote_pacer.h"
#include "raft/replica/state_machine.h"
#include "raft/transport/transport.h"
#include "raft/wal/wal.h"

namespace conclave::server {

// What the stage asks its owner for and tells it. One implementation: Replica.
class RaftStageOwner {
 public:
  virtual ~RaftStageOwner() = default;

  // The proposals that wait to be stepped in `term`; `leading` says whether this member leads it.
  // Whatever is returned is stepped at once, so that the attempt belongs to exactly this term.
  virtual std::vector<raft::Proposal> TakeProposals(raft::Term term, bool leading) = 0;
  // A batch of linearizable reads that wait for a read index, if there is one.
  virtual std::optional<raft::ReadId> TakeRead() = 0;

  // The core was due to be woken so long ago: the lane was busy.
  virtual void OnWokeLate(Duration late) = 0;

  // Reports that this leader's state machine has stalled all writes for a while.
  virtual void OnApplyStalled() = 0;
  // Returns true if leadership must not move to `peer` because of its leader priority.
  virtual bool IgnoresPriorityOf(raft::NodeId peer) const = 0;

  // A write to the log is about to be handed over, before anything that was drained with it.
  virtual void OnAppend(const raft::AppendTask& task) = 0;

  // In this order after every drain that has something for it.
  virtual void OnRoleChange(const raft::RoleChange& change) = 0;
  virtual void OnProposalsFailed(const std::vector<raft::ProposalFailed>& failed) = 0;
  virtual void OnReadsReady(const std::vector<raft::ReadReady>& ready) = 0;
  virtual void OnReadsFailed(const std::vector<raft::ReadFailed>& failed) = 0;
  // Rule R2, before OnApply: Applied(start.index) is called back once the state that was fetched
  // has taken the place of the state machine's. Before OnFetchSnapshot, which may be of the next
  // one, and would take the place of what is to be installed.
  virtual void OnInstallSnapshot(const raft::LogStart& start) = 0;
  // Output::fetch_snapshot; SnapshotFetched is called back once it is here.
  virtual void OnFetchSnapshot(const raft::SnapshotWanted& wanted) = 0;
  // Rule R2 of raft/core/core.h: in order; Applied is called back once it is done.
  virtual void OnApply(std::vector<raft::Entry> entries) = 0;
};

class RaftStage {
 public:
  // None is owned; all must outlive the stage. Registers itself as the transport's receiver.
  RaftStage(Executor* lane, raft::Core* core, raft::Wal* wal, raft::Transport* transport,
            const PeerCalls* peers, const StateMachine* machine, LogWatchdog* watchdog,
            FlowControl* flow, RaftStageOwner* owner);
  ~RaftStage();
  RaftStage(const RaftStage&) = delete;
  RaftStage& operator=(const RaftStage&) = delete;

  // Something waits at the owner (proposals or reads), or the core's first deadline must be asked
  // for: drains soon, once for all calls until then.
  void Wake();
  void Applied(raft::LogIndex index);
  void Compacted(raft::LogIndex index);
  void SnapshotFetched(const raft::LogStart& start);
  void Transfer(raft::NodeId target);
  // Starts an election as if `leader` had transferred its leadership of `term` to this member.
  void TakeOver(raft::NodeId leader, raft::Term term);
  void PeerSending(raft::NodeId peer);

  const raft::Core& core() const { return *core_; }

 private:
  void Receive(raft::Message message);
  void Enqueue(raft::Event event);
  void Drain();
  void Step(Instant now, raft::Event event);
  void Send(std::vector<raft::Message> messages);
  void CarryOut(raft::Output output);
  void StartAppend(raft::AppendTask task);
  void WatchRelease();
  void ArmTimer(Instant deadline);
  void TellIfLate();

  Executor* const lane_;
  raft::Core* const core_;
  raft::Wal* const wal_;
  raft::Transport* const transport_;
  const StateMachine* const machine_;
  LogWatchdog* const watchdog_;
  FlowControl* const flow_;
  RaftStageOwner* const owner_;
  PreVotePacer pacer_;

  std::vector<raft::Event> events_;
  std::vector<raft::Event> draining_;  // kept for its capacity
  bool drain_posted_ = false;
  TimerId timer_ = 0;
  Instant timer_at_ = kNever;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
