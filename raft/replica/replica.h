// The driver of one Raft member. It connects the core to the WAL, the network and a StateMachine,
// and adds what every replicated service needs: forwarding and retrying proposals, linearizable
// reads, flow control, log compaction, snapshot transfer and leadership transfer. The server, the
// simulator and <conclave/raft.h> all run this class. Main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/replica/backlog.h"
#include "raft/replica/flow_control.h"
#include "raft/replica/leadership_transfer.h"
#include "raft/replica/log_keeper.h"
#include "raft/replica/log_watchdog.h"
#include "raft/replica/peer_health.h"
#include "raft/replica/proposer.h"
#include "raft/replica/raft_stage.h"
#include "raft/replica/read_gate.h"
#include "raft/replica/snapshot_fetcher.h"
#include "raft/replica/snapshot_source.h"
#include "raft/replica/state_machine.h"
#include "raft/replica/takeover.h"
#include "raft/transport/error_values.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"
#include "raft/wal/wal.h"

namespace conclave::server {

struct ReplicaOptions {
  raft::CoreConfig core = {};  // core.id is this member
  // Decides election timeouts and where IDs begin. It must differ between the runs of a member.
  uint64_t seed = 0;
  Duration request_timeout = Seconds(7);  // of proposals, reads and leadership transfers
  FlowControlOptions flow = {};
  LogKeeperOptions log_keeper = {};
  LogWatchdogOptions log_watchdog = {};
  SnapshotSourceOptions snapshot_source = {};
  SnapshotFetcherOptions snapshot_fetcher = {};  // the replica sets member and first_session
  raft::ErrorValues errors = {};
};

// The events and questions of a replica. The defaults suit an owner that only applies entries.
class ReplicaOwner {
 public:
  virtual ~ReplicaOwner() = default;

  // Reports a write to the log before it starts.
  virtual void OnAppend(const raft::AppendTask& /*task*/) {}
  virtual void OnRoleChange(const raft::RoleChange& /*change*/) {}
  // Runs within Replica::OnApplied, after the reads and the log have followed and before the core.
  virtual void AfterApply(size_t /*bytes*/) {}
  // Reports that the main event loop was busy, and woke the core `late`.
  virtual void OnWokeLate(Duration /*late*/) {}
  // Reports the progress of a snapshot transfer as a line for the log.
  virtual void OnSnapshotProgress(std::string_view /*line*/) {}
  virtual void OnSnapshotSent(Duration /*elapsed*/) {}
  // Reports a stalled disk or a bad link as a line for the log.
  virtual void OnWarning(std::string_view /*line*/) {}

  // Returns true if the state is known to be wrong, so that no member may fetch it.
  virtual bool IsQuarantined() const { return false; }
  // Returns true if this member would hand leadership over at once, so it should not ask for it.
  virtual bool IsUnfitToLead() const { return IsQuarantined(); }
  // Returns true while entries are held for a state that replaces the present one. Flow control
  // then does not limit them.
  virtual bool IsRebuilding() const { return false; }
  // Returns true if the owner has asked for this fetched snapshot, and installs it itself.
  virtual bool TakesSnapshot(const raft::LogStart& /*start*/) { return false; }
  // Returns true if the snapshots of `member` must yield to those of other members.
  virtual bool IsReadReplica(raft::NodeId /*member*/) const { return false; }
};

class Replica : private RaftStageOwner {
 public:
  // Nothing is owned, and all must outlive the replica. The constructor calls only the machine's
  // SnapshotPosition, and nothing of the owner.
  struct Parts {
    Executor* main = nullptr;
    Executor* background = nullptr;  // may block
    raft::Wal* wal = nullptr;
    raft::Transport* transport = nullptr;
    PeerCalls* peers = nullptr;
    StateMachine* machine = nullptr;
    ReplicaOwner* owner = nullptr;
  };

  // `recovered` comes from RecoverLog.
  Replica(const ReplicaOptions& options, const Parts& parts, raft::RecoveredState recovered);
  ~Replica() override;

  // Starts the first election timeout.
  void Start() { stage_.Wake(); }
  // Reports that the entries up to `last` are applied, and that their proposals are completed.
  // `bytes` is the size of the entries since the last call.
  void OnApplied(const raft::Entry& last, size_t bytes);
  // Replaces the state with the snapshot that ReplicaOwner::TakesSnapshot has taken.
  void InstallSnapshot(const raft::LogStart& start);
  // Starts a leadership transfer without waiting for its outcome.
  void Transfer(raft::NodeId target) { stage_.Transfer(target); }
  // Asks the other voters, and transfers the leadership to one that can lead and is `better`.
  void HandOverIf(std::function<bool(const HealthReport&)> better);

  const raft::Core& core() const { return core_; }
  const FlowControl& flow() const { return flow_; }
  FlowControl& flow() { return flow_; }
  Proposer& proposer() { return proposer_; }
  ReadGate& reads() { return reads_; }
  LeadershipTransfer& transfer() { return transfer_; }
  LogKeeper& log_keeper() { return log_keeper_; }
  LogWatchdog& log_watchdog() { return log_watchdog_; }
  SnapshotSource& snapshot_source() { return snapshot_source_; }
  SnapshotFetcher& snapshot_fetcher() { return snapshot_fetcher_; }

  struct Stats {
    size_t proposals_pending = 0;
    uint64_t proposals_failed = 0;
    uint64_t slow_read_indexes = 0;
    bool wal_busy = false;
    Duration wal_hung_for{};
    SnapshotSourceStats snapshots_sent;
    SnapshotFetcherStats snapshots_fetched;
    std::optional<raft::LogIndex> log_held_for_snapshots;
  };
  Stats stats() const;

 private:
  std::vector<raft::Proposal> TakeProposals(raft::Term term, bool leading) override;
  std::optional<raft::ReadId> TakeRead() override { return reads_.TakeRead(); }
  void OnWokeLate(Duration late) override { parts_.owner->OnWokeLate(late); }
  void OnApplyStalled() override;
  bool IgnoresPriorityOf(raft::NodeId peer) const override { return takeover_.HasReplaced(peer); }
  void OnAppend(const raft::AppendTask& task) override;
  void OnRoleChange(const raft::RoleChange& change) override;
  void OnProposalsFailed(const std::vector<raft::ProposalFailed>& failed) override;
  void OnReadsReady(const std::vector<raft::ReadReady>& ready) override;
  void OnReadsFailed(const std::vector<raft::ReadFailed>& failed) override;
  void OnInstallSnapshot(const raft::LogStart& start) override { InstallSnapshot(start); }
  void OnFetchSnapshot(const raft::SnapshotWanted& wanted) override;
  void OnApply(std::vector<raft::Entry> entries) override;

  void OnLinks(const LinkReport& report);
  HealthReport OwnHealth() const;
  // Calls `done` with true if the other voters are a quorum whose disks work.
  void AskAboutDisks(Duration stalled_after, LogWatchdog::Answer done);

  const Parts parts_;
  const Duration election_timeout_;
  const raft::ErrorValues errors_;
  raft::RoleChange role_;
  Backlog backlog_;
  LogKeeper log_keeper_;
  raft::Core core_;
  Proposer proposer_;
  ReadGate reads_;
  LogWatchdog log_watchdog_;
  SnapshotSource snapshot_source_;
  SnapshotFetcher snapshot_fetcher_;
  FlowControl flow_;
  RaftStage stage_;
  LeadershipTransfer transfer_;
  PeerHealth health_;
  Takeover takeover_;
};

}  // namespace conclave::server
