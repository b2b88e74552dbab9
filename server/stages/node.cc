#include "server/stages/node.h"

#include <fmt/format.h>

#include <functional>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/random.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "raft/transport/network_wait.h"
#include "server/stages/advice.h"
#include "server/stages/etcd_errors.h"
#include "server/stages/pressure_compactor.h"
#include "server/stages/repair_stage.h"

namespace conclave::server {

namespace {

ReplicaOptions ReplicaOptionsOf(const NodeOptions& options) {
  return {.core = options.core,
          .seed = options.seed,
          .request_timeout = Seconds(5) + 2 * options.core.election_timeout,  // as in etcd
          .flow = options.flow,
          .log_keeper = options.log_keeper,
          .log_watchdog = options.log_watchdog,
          .snapshot_source = options.snapshot_source,
          .snapshot_fetcher = options.snapshot_fetcher,
          .errors = EtcdErrors()};
}

LeaseStageOptions LeaseOptions(const NodeOptions& options) {
  LeaseStageOptions leases = options.leases;
  leases.extend_on_promotion = options.core.election_timeout;
  leases.member = options.core.id;
  leases.first_id = Random(options.seed).Stream("lease").Next();
  return leases;
}

IntegrityOptions IntegrityOptionsOf(const NodeOptions& options, bool state_lost) {
  return {
      .member = options.core.id,
      .state_lost = state_lost && !SEEDED_BUG(kLostStateServed),
      .look_every = options.core.heartbeat_interval,
      .round_max = 3 * options.core.heartbeat_interval,
      .dispute_max = NetworkWait(IntegrityOptions().dispute_max, options.core.election_timeout),
      .call_timeout = NetworkWait(IntegrityOptions().call_timeout, options.core.election_timeout),
      .hand_over_every = options.core.election_timeout};
}

CatchUpOptions CatchUpOptionsOf(const NodeOptions& options, const kv::Store& store,
                                const raft::Core& core) {
  CatchUpOptions catch_up{.patience = 3 * options.core.election_timeout};
  for (const etcdserverpb::Member& member : store.Members()) {
    if (member.id() != options.core.id.value()) continue;
    catch_up.before = !member.name().empty();
    catch_up.founder = core.last_index() == raft::LogIndex(0);
  }
  return catch_up;
}

// Returns true if the member would transfer leadership away, so its priority must not attract it.
bool WouldHandOver(const SpaceWatch& space, const RepairStage& repair) {
  return space.low() || (repair.corrupt() && !SEEDED_BUG(kCorruptMemberKeepsPriority));
}

}  // namespace

Node::Node(const NodeOptions& options, const Executors& executors, Clock* clock,
           MemberStorage* storage, raft::Transport* transport, PeerCalls* peers)
    : options_(options),
      lane_(executors.main),
      clock_(clock),
      storage_(storage),
      peers_(peers),
      members_({.member = options.core.id,
                .managed = options.managed,
                .name = options.name,
                .client_urls = options.client_urls,
                .executor = lane_,
                .store = &store(),
                .proposer = &proposer_,
                .role = &role_,
                .observers = &observers_,
                .quarantined = [this] { return fenced(); }},
               storage->recovered.core),
      revokes_(storage->recovered.core),
      // Inconsistent members may be a majority, and have entries that the healthy one lacks.
      transport_(
          transport,
          [this] { return integrity_.inconsistent() ? role_.leader != raft::kNoNode : fenced(); }),
      machine_({.engine = &storage->engine,
                .store = &store(),
                .home = storage->engine_home.get(),
                .apply = std::bind_front(&Node::OnApply, this),
                .installed = std::bind_front(&Node::OnSnapshotOpened, this),
                .is_quarantined = [this] { return fenced() || rebuild_.under_way(); },
                .contradicted =
                    [this, lane = lane_] {
                      lane->Post([this] { observers_.Notify(&NodeObserver::OnContradicted); });
                    }}),
      replica_(ReplicaOptionsOf(options),
               {.main = lane_,
                .background = executors.background,
                .wal = storage->wal.get(),
                .transport = &transport_,
                .peers = peers,
                .machine = &machine_,
                .owner = this},
               std::move(storage->recovered.core)),
      proposer_(&replica_.proposer(), [this] { return store().auth().enabled(); }),
      disk_reads_(lane_, executors.disk_reads, &storage->engine),
      apply_(options.apply, lane_, clock, &store(), &disk_reads_, &proposer_,
             {.entry = [this] { integrity_.OnEntry(); },
              .applied = [this](const raft::Entry& last, size_t bytes) { OnApplied(last, bytes); },
              .committed =
                  [this](Duration elapsed) {
                    observers_.Notify(&NodeObserver::OnStoreCommit, elapsed);
                  },
              .removed = [this] { replica_.log_keeper().FlushSoon(); }}),
      leases_(LeaseOptions(options), lane_, &store().lessor(), &proposer_),
      compactor_(options.auto_compaction, lane_, &store(), &proposer_),
      space_(options.space, options.core.id, lane_,
             options.space.directories.empty() ? nullptr : storage->file_system, &store(),
             &proposer_,
             [this](SpaceNews news) {
               transport_.WithholdPriority(WouldHandOver(space_, *repair_));
               observers_.Notify(&NodeObserver::OnSpaceNews, news);
             }),
      integrity_(IntegrityOptionsOf(options, storage->recovered.state_lost), lane_, peers, &store(),
                 &core(), &proposer_,
                 {.changed = [this] { OnIntegrityChanged(); },
                  .hand_over = [this](raft::NodeId to) { replica_.Transfer(to); },
                  .news = [this](IntegrityNews news,
                                 raft::NodeId member) { OnIntegrityNews(news, member); }}),
      rebuild_(
          options.rebuild, options.core.id, lane_, &store(), &apply_, &replica_.snapshot_fetcher(),
          [this] { return role_.leader; },
          [this](const raft::LogStart& start) { replica_.InstallSnapshot(start); }),
      catch_up_(CatchUpOptionsOf(options, store(), core()), lane_,
                {.read = [this](ReadGate::Done done) { Read(std::move(done)); },
                 .leader_known = [this] { return role_.leader != raft::kNoNode; },
                 .over = [this] { observers_.Notify(&NodeObserver::OnMayServe); }}),
      long_reads_(executors, storage, &disk_reads_) {
  peers->SetHandler(PeerMethod::kCompareChain,
                    [this](std::string_view request, PeerCalls::Answer answer) {
                      integrity_.Answer(request, std::move(answer));
                    });
  CreateSpaceStages();
  repair_ = std::make_shared<RepairStage>(RepairStage::Parts{
      .member = id(),
      .scrub_pause = options_.scrub_pause,
      .executors = executors,
      .storage = storage_,
      .peers = peers_,
      .core = &core(),
      .role = &role_,
      .proposer = &proposer_,
      .integrity = &integrity_,
      .set_replacing = [this](bool replacing) { SetReplacing(replacing); },
      .transfer_leadership = [this](raft::NodeId to) { replica_.Transfer(to); },
      .corrupt_changed = [this] { transport_.WithholdPriority(WouldHandOver(space_, *repair_)); },
      .log =
          [this](std::string_view line) { observers_.Notify(&NodeObserver::OnCorruption, line); }});
  store().lessor().CountKeys();
  members_.Refresh();
  TakeFence();
}

void Node::CreateSpaceStages() {
  disks_ = std::make_unique<DiskQuorum>(DiskQuorum::Parts{
      .member = id(),
      .election_timeout = options_.core.election_timeout,
      .executor = lane_,
      .peers = peers_,
      .replica = &replica_,
      .role = &role_,
      .may_lead = [this](raft::NodeId peer) { return !store().IsDivergenceAlarmOn(peer.value()); },
      .shedding_changed = [this] { observers_.Notify(&NodeObserver::OnSheddingChanged); }});
  pressure_ = std::make_unique<PressureCompactor>(PressureCompactor::Parts{
      .mode = options_.auto_compaction.under_pressure,
      .executor = lane_,
      .store = &store(),
      .space = &space_.store_space(),
      .disks = disks_.get(),
      .proposer = &proposer_,
      .is_reliable = [this] { return may_serve() && !fenced() && !stalled(); },
      .is_replica = [this] { return members_.IsReplica(); }});
}

bool Node::stalled() const { return disks_->IsStalled(id()); }

bool Node::sheds_clients() const { return disks_->sheds_clients(); }

Node::~Node() {
  storage_->wal->SetSpaceObserver(nullptr);
  peers_->SetHandler(PeerMethod::kCompareChain, nullptr);
}

void Node::Start() {
  if (storage_->recovered.state_lost) rebuild_.StartWithoutState(core().applied());
  compactor_.Start();
  space_.Start(
      &storage_->engine, &long_reads_, disks_.get(),
      [this] { return replica_.log_keeper().unflushed_bytes(); },
      [this] { replica_.log_keeper().FlushSoon(); });
  storage_->wal->SetSpaceObserver([this](bool low) {
    replica_.log_watchdog().SetDiskFull(low);
    space_.SetLogShort(low);
  });
  pressure_->Start();
  catch_up_.Start();
  if (fenced()) catch_up_.End();
  replica_.Start();
}

void Node::Propose(kv::CommandKind kind, std::string_view request, CommandProposer::Done done,
                   const kv::RequestIdentity& identity, const kv::Principal& principal) {
  // Its result would come from the state.
  if (fenced()) return done({.status = kv::ErrCorrupt(), .response = {}});
  if (replica_.flow().IsOverloaded()) {
    SIM_REACHED("stages.proposal.too_many_unapplied");
    done({.status = kv::ErrTooManyRequests(), .response = {}});
    return;
  }
  using enum kv::CommandKind;
  if (!repair_->corrupt() || (kind != kPut && kind != kDeleteRange && kind != kTxn)) {
    return proposer_.Propose(kind, request, std::move(done), identity, principal);
  }
  // A committed write that needs a lost value would end the process at every replay.
  const Bytes command = kv::EncodeCommand({kind, 0, 0}, request, identity, principal);
  long_reads_.ReadFromDisk(
      store().ColdReads(command.view()),
      [this, command, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done({.status = status, .response = {}});
        const kv::Command write = *kv::DecodeCommand(command.view());
        proposer_.Propose(write.header.kind, write.request, std::move(done), write.identity,
                          write.principal);
      });
}

void Node::ReadAsLessor(ReadGate::Done done) {
  Read([this, done = std::move(done)](const absl::Status& status) mutable {
    if (!status.ok()) return done(status);
    if (!leading() || !store().lessor().promoted()) return done(kv::ErrNotPrimaryLessor());
    done(absl::OkStatus());
  });
}

void Node::ReadForRenewal(int64_t lease, ReadGate::Done done) {
  if (SEEDED_BUG(kKeepAliveWithoutRound) && leading() && store().lessor().promoted()) {
    return done(absl::OkStatus());
  }
  replica_.reads().ConfirmLeader(
      [this, lease, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        // A promoted lessor has applied all entries of earlier terms, and revokes_ has the rest.
        const kv::Lessor& lessor = store().lessor();
        const bool revoked = revokes_.Revokes(lease) && !SEEDED_BUG(kRevokedLeaseRenewed);
        const bool alive = lessor.Exists(lease) && !revoked;
        if (leading() && lessor.promoted() && alive) return done(absl::OkStatus());
        ReadAsLessor(std::move(done));
      });
}

void Node::FillHeader(etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(options_.cluster_id);
  header->set_member_id(options_.core.id.value());
  header->set_raft_term(role_.term.value());
}

NodeStats Node::stats() const {
  const Replica::Stats replica = replica_.stats();
  NodeStats stats{.leader_changes = leader_changes_,
                  .proposals_pending = replica.proposals_pending,
                  .proposals_failed = replica.proposals_failed,
                  .leases_expired = leases_.expired_total(),
                  .divergences_found = divergences_found_,
                  .disk_lookups = disk_reads_.total(),
                  .late_heartbeats = late_heartbeats_,
                  .slow_applies = apply_.slow_total(),
                  .slow_read_indexes = replica.slow_read_indexes,
                  .wal_busy = replica.wal_busy,
                  .wal_hung_for = replica.wal_hung_for,
                  .snapshots_sent = replica.snapshots_sent,
                  .snapshots_fetched = replica.snapshots_fetched,
                  .log_held_for_snapshots = replica.log_held_for_snapshots};
  repair_->AddTo(stats);
  return stats;
}

void Node::OnWokeLate(Duration late) {
  if (leading() && late > options_.core.heartbeat_interval) ++late_heartbeats_;
}

void Node::OnAppend(const raft::AppendTask& task) {
  revokes_.OnAppend(task);
  members_.OnAppend(task);
}

void Node::OnRoleChange(const raft::RoleChange& change) {
  if (change.leader != role_.leader && change.leader != raft::kNoNode) ++leader_changes_;
  role_ = change;
  leases_.OnRoleChange(RoleToAct());
  compactor_.OnRoleChange(RoleToAct());
  integrity_.OnRoleChange(change);
  observers_.Notify(&NodeObserver::OnRoleChange, change);
  members_.Publish();
}

void Node::OnSnapshotProgress(std::string_view line) {
  observers_.Notify(&NodeObserver::OnSnapshotNews, line);
}

void Node::OnSnapshotSent(Duration elapsed) {
  observers_.Notify(&NodeObserver::OnSnapshotSent, elapsed);
}

void Node::OnWarning(std::string_view line) { observers_.Notify(&NodeObserver::OnWarning, line); }

bool Node::IsUnfitToLead() const { return fenced() || WouldHandOver(space_, *repair_); }

bool Node::IsReadReplica(raft::NodeId member) const {
  return storage_->store->roster().replicas.contains(member.value());
}

void Node::OnApply(std::vector<raft::Entry> entries) {
  members_.OnCommitted(entries);
  apply_.Apply(std::move(entries));
}

void Node::OnApplied(const raft::Entry& last, size_t bytes) {
  members_.OnApplied(last.index, last.term);
  revokes_.OnApplied(last.index);
  leases_.OnApplied(last.term);
  replica_.OnApplied(last, bytes);
  long_reads_.OnApplied();
  // After a crash, a member without a quorum has only its flushed state to tell the operator who
  // the members are, and whether the cluster had formed.
  if (members_.RefreshIfChanged(apply_.behind()) && store().roster().size != 0) {
    replica_.log_keeper().FlushSoon();
  }
}

void Node::AfterApply(size_t bytes) {
  space_.OnApplied(bytes);
  pressure_->OnApplied();
  integrity_.OnApplied();
}

// The one moment at which the state changes other than by applying. On disk it has changed already.
void Node::OnSnapshotOpened(const raft::LogStart& start, std::unique_ptr<kv::Engine> engine) {
  long_reads_.ReleaseViews();
  std::shared_ptr<kv::Engine> old = std::exchange(storage_->engine, std::move(engine));
  repair_->OnInstalled(*old);
  const absl::Status adopted = store().Adopt(storage_->engine.get());
  if (!adopted.ok()) {
    Fatal(fmt::format("cannot read the snapshot from another member: {}: {}", MessageOf(adopted),
                      kUnreadableAdvice));
  }
  CHECK(store().applied_index() == start.index.value());
  storage_->recovered.state_lost = false;
  store().lessor().CountKeys();
  // Only the reads in progress and earlier background tasks still hold the old engine.
  long_reads_.RunAfterReads([old = std::move(old), home = storage_->engine_home.get()]() mutable {
    CHECK(old.use_count() == 1);
    old = nullptr;
    const absl::Status removed = home->RemoveOld();
    if (!removed.ok()) {
      Fatal(
          fmt::format("cannot remove the store that a snapshot replaced: {}: expected permission "
                      "to remove files in --data-dir; fix the error, then restart this member",
                      MessageOf(removed)));
    }
  });

  members_.OnApplied(start.index, start.term);
  revokes_.OnApplied(start.index);
  members_.Refresh();
  apply_.OnInstalled();
  integrity_.OnInstalled();
  rebuild_.OnInstalled();
  SetReplacing(false);
  leases_.OnApplied(start.term);
  members_.Publish();  // if the snapshot contains that entry, its proposal gets no result
}

// ---- A state that is wrong. ----

void Node::OnIntegrityChanged() {
  TakeFence();
  leases_.OnRoleChange(RoleToAct());
  compactor_.OnRoleChange(RoleToAct());
  if (integrity_.diverged()) rebuild_.Start();
  if (!fenced()) return members_.Publish();
  catch_up_.End();  // every call is judged by itself from now on
  replica_.snapshot_source().EndAll("this member is quarantined");
  fence_waiters_.TellAll();
}

void Node::SetReplacing(bool replacing) {
  // An installation that has begun ends the quarantine itself.
  if (!replacing && !integrity_.diverged() && !rebuild_.Cancel()) return;
  const bool was_fenced = fenced();
  integrity_.SetReplacing(replacing);
  if (replacing) rebuild_.Start();
  if (fenced() != was_fenced) OnIntegrityChanged();
}

void Node::TakeFence() {
  apply_.WithholdResults(fenced());
  replica_.reads().Refuse(fenced() ? kv::ErrCorrupt() : absl::OkStatus());
}

void Node::OnIntegrityNews(IntegrityNews news, raft::NodeId member) {
  if (news == IntegrityNews::kDiverged) ++divergences_found_;
  observers_.Notify(&NodeObserver::OnIntegrityNews, news, member);
}

raft::RoleChange Node::RoleToAct() const {
  if (!fenced() || role_.role != raft::RoleName::kLeader) return role_;
  return {.role = raft::RoleName::kFollower, .term = role_.term, .leader = role_.leader};
}

}  // namespace conclave::server
