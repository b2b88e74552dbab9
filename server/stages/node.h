// One member of the cluster, put together: a Replica, the store, and the stages that act on it.
// This is what the services of server/api talk to, and all of a member that a simulation runs:
// everything outside comes in through the seams of base, raft/transport and raft/transport/tcp. On
// the raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "kvstore/command.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/store.h"
#include "raft/core/core.h"
#include "raft/replica/catch_up.h"
#include "raft/replica/replica.h"
#include "raft/replica/waiters.h"
#include "raft/transport/transport.h"
#include "server/stages/apply_stage.h"
#include "server/stages/auto_compactor.h"
#include "server/stages/command_proposer.h"
#include "server/stages/executors.h"
#include "server/stages/fenced_transport.h"
#include "server/stages/integrity_stage.h"
#include "server/stages/lease_stage.h"
#include "server/stages/long_reads.h"
#include "server/stages/member_list.h"
#include "server/stages/member_storage.h"
#include "server/stages/node_observer.h"
#include "server/stages/node_stats.h"
#include "server/stages/space_watch.h"
#include "server/stages/state_rebuild.h"
#include "server/stages/store_machine.h"
#include "server/stages/unapplied_revokes.h"

namespace conclave::server {

class PressureCompactor;
class RepairStage;

struct NodeOptions {
  uint64_t cluster_id = 0;
  bool managed = false;  // --join created this member, so its cluster has a roster or will get one
  raft::CoreConfig core = {};  // core.id is this member
  std::string name = {};
  std::string zone = {};
  std::vector<std::string> client_urls = {};  // as published in the member list
  // Decides election timeouts and where ids begin. It must differ between the runs of a member.
  uint64_t seed = 0;
  FlowControlOptions flow = {};
  LogKeeperOptions log_keeper = {};
  LogWatchdogOptions log_watchdog = {};
  SpaceWatchOptions space = {};
  ApplyStageOptions apply = {};
  LeaseStageOptions leases = {};  // the extension is the election timeout, ids are filled in
  AutoCompactorOptions auto_compaction = {};
  SnapshotSourceOptions snapshot_source = {};
  SnapshotFetcherOptions snapshot_fetcher = {};  // member is this one, first_session is drawn
  StateRebuildOptions rebuild = {};
  Duration scrub_pause = Seconds(60);  // the least time between two checks of all files
};

class Node : private ReplicaOwner {
 public:
  // `storage` is open. Nothing is owned, and all must outlive the node. Use Member::Open to get a
  // node with its services.
  Node(const NodeOptions& options, const Executors& executors, Clock* clock, MemberStorage* storage,
       raft::Transport* transport, PeerCalls* peers);
  ~Node() override;

  // Starts the first election timeout and publishes this member once there is a leader.
  void Start();
  // `observer` must stay alive for as long as the node runs.
  void AddObserver(NodeObserver* observer) { observers_.Add(observer); }

  // ---- For the services. ----

  // Replicates and applies a client's command; `done` gets the result of applying or an error of
  // the errors table.
  void Propose(kv::CommandKind kind, std::string_view request, CommandProposer::Done done,
               const kv::RequestIdentity& identity = {}, const kv::Principal& principal = {});
  // Linearizable: `done` with OK may read the store. ErrCorrupt while that is fenced.
  void Read(ReadGate::Done done) { replica_.reads().Read(std::move(done)); }
  // As Read, and OK only if this member leads and its lessor runs: what it says of a lease's time
  // is then the truth.
  void ReadAsLessor(ReadGate::Done done);
  // Like ReadAsLessor, for the renewal of one lease. Does not wait for unapplied entries if the
  // lease exists and none of them revokes it, so a slow engine does not delay renewals.
  void ReadForRenewal(int64_t lease, ReadGate::Done done);
  // This member's state is known to be wrong (integrity.md): nothing may be served from it.
  bool fenced() const { return integrity_.fenced(); }
  // Returns true if the cause is that its stored keys contradict each other.
  bool inconsistent() const { return integrity_.inconsistent(); }
  // Clients may be served: it has caught up with what was committed when it started, or what it
  // lacks is judged otherwise (catch_up.h).
  bool may_serve() const { return catch_up_.is_over(); }
  // Returns true if a full disk keeps this member behind the leader (disk_quorum.h).
  bool stalled() const;
  // Returns true if it is stalled while a majority works, so that clients must go there.
  bool sheds_clients() const;
  // Runs `fenced` once when the member is fenced, unless what it was given with has gone.
  void WhenFenced(std::weak_ptr<void> with, absl::AnyInvocable<void()> fenced) {
    fence_waiters_.Add(std::move(with), std::move(fenced));
  }
  kv::Store& store() { return *storage_->store; }
  // Returns the current engine. Do not keep the reference, because a snapshot replaces the engine.
  kv::Engine& engine() { return *storage_->engine; }
  ApplyStage& apply() { return apply_; }
  SpaceWatch& space() { return space_; }
  const DiskQuorum& disks() const { return *disks_; }
  const PressureCompactor& pressure() const { return *pressure_; }
  LeaseStage& leases() { return leases_; }
  LongReads& long_reads() { return long_reads_; }
  MemberList& members() { return members_; }
  LeadershipTransfer& transfer() { return replica_.transfer(); }
  NodeStats stats() const;

  // Cluster id, member id and term; the revision is the caller's (the store's own answers have it).
  void FillHeader(etcdserverpb::ResponseHeader* header) const;
  TransferPace& transfer_pace() { return replica_.snapshot_source().pace(); }
  const raft::Core& core() const { return replica_.core(); }
  const raft::RoleChange& role() const { return role_; }
  bool leading() const { return role_.role == raft::RoleName::kLeader; }
  raft::NodeId id() const { return options_.core.id; }
  const NodeOptions& options() const { return options_; }
  Executor* lane() const { return lane_; }
  const Clock& clock() const { return *clock_; }

 private:
  void OnAppend(const raft::AppendTask& task) override;
  void OnRoleChange(const raft::RoleChange& change) override;
  void AfterApply(size_t bytes) override;
  void OnWokeLate(Duration late) override;
  void OnSnapshotProgress(std::string_view line) override;
  void OnSnapshotSent(Duration elapsed) override;
  void OnWarning(std::string_view line) override;
  bool IsQuarantined() const override { return fenced(); }
  bool IsUnfitToLead() const override;
  bool IsRebuilding() const override { return rebuild_.under_way() && apply_.holding(); }
  bool TakesSnapshot(const raft::LogStart& start) override { return rebuild_.Take(start); }
  bool IsReadReplica(raft::NodeId member) const override;

  void OnApply(std::vector<raft::Entry> entries);
  void OnApplied(const raft::Entry& last, size_t bytes);
  void OnSnapshotOpened(const raft::LogStart& start, std::unique_ptr<kv::Engine> engine);
  void CreateSpaceStages();
  void OnIntegrityChanged();
  void TakeFence();
  // Starts or cancels the replacement of a corrupt store by the leader's state.
  void SetReplacing(bool replacing);
  void OnIntegrityNews(IntegrityNews news, raft::NodeId member);
  // What the stages of a leader are told: a member that may not lead decides nothing.
  raft::RoleChange RoleToAct() const;

  const NodeOptions options_;
  Executor* const lane_;
  Clock* const clock_;
  MemberStorage* const storage_;
  PeerCalls* const peers_;
  NodeObservers observers_;
  raft::RoleChange role_;
  MemberList members_;
  UnappliedRevokes revokes_;
  FencedTransport transport_;
  StoreMachine machine_;
  Replica replica_;
  CommandProposer proposer_;
  DiskReads disk_reads_;
  ApplyStage apply_;
  LeaseStage leases_;
  AutoCompactor compactor_;
  SpaceWatch space_;
  IntegrityStage integrity_;
  StateRebuild rebuild_;
  CatchUp catch_up_;
  LongReads long_reads_;
  std::unique_ptr<DiskQuorum> disks_;
  std::unique_ptr<PressureCompactor> pressure_;
  std::shared_ptr<RepairStage> repair_;
  Waiters fence_waiters_;
  uint64_t leader_changes_ = 0;
  uint64_t divergences_found_ = 0;
  uint64_t late_heartbeats_ = 0;
};

}  // namespace conclave::server
