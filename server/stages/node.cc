#include "server/stages/node.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/random.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "server/stages/advice.h"
#include "server/stages/pressure_compactor.h"
#include "server/stages/repair_stage.h"

namespace conclave::server {

namespace {

// Ids that no earlier run of this member can have used: each run draws where its own begin.
uint64_t FirstId(uint64_t seed, std::string_view kind) {
  if (SEEDED_BUG(kRequestIdReused) && kind == "request") return 1;
  if (SEEDED_BUG(kReadIdReused) && kind == "read") return 1;
  return Random(seed).Stream(kind).Next();
}

SnapshotFetcherOptions FetcherOptions(const NodeOptions& options) {
  SnapshotFetcherOptions fetcher = options.snapshot_fetcher;
  fetcher.member = options.core.id;
  fetcher.first_session = FirstId(options.seed, "snapshot session");
  return fetcher;
}

LeaseStageOptions LeaseOptions(const NodeOptions& options) {
  LeaseStageOptions leases = options.leases;
  leases.extend_on_promotion = options.core.election_timeout;
  leases.member = options.core.id;
  leases.first_id = FirstId(options.seed, "lease");
  return leases;
}

IntegrityOptions IntegrityOptionsOf(const NodeOptions& options, bool state_lost) {
  return {.member = options.core.id,
          .state_lost = state_lost && !SEEDED_BUG(kLostStateServed),
          .look_every = options.core.heartbeat_interval,
          .round_max = 3 * options.core.heartbeat_interval,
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

Duration RequestTimeout(Duration election_timeout) { return Seconds(5) + 2 * election_timeout; }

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
      backlog_(storage->recovered.core),
      log_keeper_(
          options.log_keeper, lane_, executors.background, &storage->engine,
          [this](raft::LogIndex index) { raft_.Compacted(index); }, storage->recovered.core),
      transport_(transport, [this] { return integrity_.fenced(); }),
      core_(options.core, std::move(storage->recovered.core), options.seed, lane_->Now()),
      proposer_({.member = options.core.id,
                 .first_request_id = FirstId(options.seed, "request"),
                 .first_proposal_id = FirstId(options.seed, "proposal"),
                 .timeout = RequestTimeout(options.core.election_timeout),
                 .window_bytes = options.flow.window_bytes,
                 .users_are_asked_for = [this] { return store().auth().enabled(); }},
                lane_, [this] { raft_.Wake(); }),
      reads_({.timeout = RequestTimeout(options.core.election_timeout),
              .applied = raft::LogIndex(store().applied_index()),
              .first_read_id = FirstId(options.seed, "read"),
              .errors = errors_},
             lane_, [this] { raft_.Wake(); }),
      disk_reads_(lane_, executors.disk_reads, &storage->engine),
      apply_(options.apply, lane_, clock, &store(), &disk_reads_, &proposer_,
             {.entry = [this] { integrity_.OnEntry(); },
              .applied = [this](const raft::Entry& last, size_t bytes) { OnApplied(last, bytes); },
              .committed =
                  [this](Duration elapsed) {
                    observers_.Notify(&NodeObserver::OnStoreCommit, elapsed);
                  },
              .removed = [this] { log_keeper_.FlushSoon(); }}),
      leases_(LeaseOptions(options), lane_, &store().lessor(), &proposer_),
      compactor_(options.auto_compaction, lane_, &store(), &proposer_),
      log_watchdog_(options.log_watchdog, lane_),
      space_(options.space, options.core.id, lane_,
             options.space.directories.empty() ? nullptr : storage->file_system, &store(),
             &proposer_,
             [this](SpaceNews news) { observers_.Notify(&NodeObserver::OnSpaceNews, news); }),
      snapshot_source_(
          options.snapshot_source, lane_, executors.background, &storage->engine, &store(), &core_,
          {.hold_log = [this](std::optional<raft::LogIndex> from) { log_keeper_.Hold(from); },
           .sent =
               [this](Duration elapsed) {
                 observers_.Notify(&NodeObserver::OnSnapshotSent, elapsed);
               },
           .log =
               [this](std::string_view line) {
                 observers_.Notify(&NodeObserver::OnSnapshotNews, line);
               }}),
      snapshot_fetcher_(FetcherOptions(options), lane_, executors.background, peers,
                        storage->engine_home.get(),
                        {.fetched =
                             [this](const raft::LogStart& start) {
                               if (!rebuild_.Take(start)) raft_.SnapshotFetched(start);
                             },
                         .log =
                             [this](std::string_view line) {
                               observers_.Notify(&NodeObserver::OnSnapshotNews, line);
                             }}),
      integrity_(IntegrityOptionsOf(options, storage->recovered.state_lost), lane_, peers, &store(),
                 &core_, &proposer_,
                 {.changed = [this] { OnIntegrityChanged(); },
                  .hand_over = [this](raft::NodeId to) { raft_.Transfer(to); },
                  .news = [this](IntegrityNews news,
                                 raft::NodeId member) { OnIntegrityNews(news, member); }}),
      rebuild_(
          options.rebuild, options.core.id, lane_, &store(), &apply_, &snapshot_fetcher_,
          [this] { return role_.leader; },
          [this](const raft::LogStart& start) { OnInstallSnapshot(start); }),
      catch_up_(CatchUpOptionsOf(options, store(), core_), lane_,
                {.read = [this](ReadGate::Done done) { Read(std::move(done)); },
                 .leader_known = [this] { return role_.leader != raft::kNoNode; },
                 .over = [this] { observers_.Notify(&NodeObserver::OnMayServe); }}),
      flow_(options.flow, &core_, &backlog_, &transport_,
            [this] { return rebuild_.under_way() && apply_.holding(); }),
      raft_(lane_, &core_, storage->wal.get(), &transport_, &log_watchdog_, &flow_, this),
      transfer_({.member = options.core.id,
                 .request_timeout = RequestTimeout(options.core.election_timeout),
                 .election_timeout = options.core.election_timeout,
                 .executor = lane_,
                 .core = &core_,
                 .role = &role_,
                 .raft_stage = &raft_,
                 .errors = &errors_}),
      long_reads_(executors, storage, &disk_reads_) {
  peers->SetHandler(PeerMethod::kSnapshotChunk,
                    [this](std::string_view request, PeerCalls::Answer answer) {
                      if (fenced())
                        return answer(absl::UnavailableError("this member is quarantined"));
                      snapshot_source_.Answer(request, std::move(answer));
                    });
  peers->SetHandler(PeerMethod::kCompareChain,
                    [this](std::string_view request, PeerCalls::Answer answer) {
                      integrity_.Answer(request, std::move(answer));
                    });
  pressure_ = std::make_unique<PressureCompactor>(PressureCompactor::Parts{
      .mode = options.auto_compaction.under_pressure,
      .executor = lane_,
      .store = &store(),
      .space = &space_.store_space(),
      .proposer = &proposer_,
      .may_decide = [this] { return may_serve() && !fenced() && !members_.IsReplica(); }});
  repair_ = std::make_shared<RepairStage>(RepairStage::Parts{
      .member = id(),
      .scrub_pause = options_.scrub_pause,
      .executors = executors,
      .storage = storage_,
      .peers = peers_,
      .core = &core_,
      .role = &role_,
      .quarantined = [this] { return fenced(); },
      .set_replacing = [this](bool replacing) { SetReplacing(replacing); },
      .transfer_leadership = [this](raft::NodeId to) { raft_.Transfer(to); },
      .log =
          [this](std::string_view line) { observers_.Notify(&NodeObserver::OnCorruption, line); }});
  members_.Refresh();
  TakeFence();
}

Node::~Node() {
  storage_->wal->SetSpaceObserver(nullptr);
  peers_->SetHandler(PeerMethod::kSnapshotChunk, nullptr);
  peers_->SetHandler(PeerMethod::kCompareChain, nullptr);
}

void Node::Start() {
  if (storage_->recovered.state_lost) rebuild_.StartWithoutState(core_.applied());
  compactor_.Start();
  storage_->wal->SetSpaceObserver([this](bool low) {
    log_watchdog_.SetDiskFull(low);
    space_.SetLogShort(low);
  });
  space_.Start(
      &storage_->engine, &long_reads_, [this] { return log_keeper_.unflushed_bytes(); },
      [this] { log_keeper_.FlushSoon(); });
  pressure_->Start();
  catch_up_.Start();
  if (fenced()) catch_up_.End();
  raft_.Wake();
}

void Node::Propose(kv::CommandKind kind, std::string_view request, Proposer::Done done,
                   const kv::RequestIdentity& identity, const kv::Principal& principal) {
  // Its result would come from the state.
  if (fenced()) return done({.status = kv::ErrCorrupt(), .response = {}});
  if (flow_.IsOverloaded()) {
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
  reads_.ConfirmLeader([this, lease, done = std::move(done)](const absl::Status& status) mutable {
    if (!status.ok()) return done(status);
    // A promoted lessor has applied all entries of earlier terms, and the backlog has the rest.
    const kv::Lessor& lessor = store().lessor();
    const bool revoked = backlog_.Revokes(lease) && !SEEDED_BUG(kRevokedLeaseRenewed);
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
  NodeStats stats{.leader_changes = leader_changes_,
                  .proposals_pending = proposer_.pending(),
                  .proposals_failed = proposer_.failed_total(),
                  .leases_expired = leases_.expired_total(),
                  .divergences_found = divergences_found_,
                  .disk_lookups = disk_reads_.total(),
                  .late_heartbeats = late_heartbeats_,
                  .slow_applies = apply_.slow_total(),
                  .slow_read_indexes = reads_.slow_total(),
                  .wal_busy = log_watchdog_.writing(),
                  .snapshots_sent = snapshot_source_.stats(),
                  .snapshots_fetched = snapshot_fetcher_.stats(),
                  .log_held_for_snapshots = snapshot_source_.held()};
  repair_->AddTo(stats);
  return stats;
}

std::vector<raft::Proposal> Node::TakeProposals(raft::Term term, bool leading) {
  return proposer_.TakeProposals(term, leading, flow_.AdmitsOwnWrites());
}

std::optional<raft::ReadId> Node::TakeRead() { return reads_.TakeRead(); }

void Node::OnWokeLate(Duration late) {
  if (leading() && late > options_.core.heartbeat_interval) ++late_heartbeats_;
}

void Node::OnAppend(const raft::AppendTask& task) {
  backlog_.OnAppend(task);
  members_.OnAppend(task);
}

void Node::OnRoleChange(const raft::RoleChange& change) {
  if (change.leader != role_.leader && change.leader != raft::kNoNode) ++leader_changes_;
  role_ = change;
  leases_.OnRoleChange(RoleToAct());
  compactor_.OnRoleChange(RoleToAct());
  integrity_.OnRoleChange(change);
  proposer_.OnRoleChange(change);
  reads_.OnRoleChange(change);
  observers_.Notify(&NodeObserver::OnRoleChange, change);
  members_.Publish();
}

void Node::OnProposalsFailed(const std::vector<raft::ProposalFailed>& failed) {
  proposer_.OnFailed(failed);
}

void Node::OnReadsReady(const std::vector<raft::ReadReady>& ready) { reads_.OnReady(ready); }

void Node::OnReadsFailed(const std::vector<raft::ReadFailed>& failed) { reads_.OnFailed(failed); }

void Node::OnApply(std::vector<raft::Entry> entries) {
  members_.OnCommitted(entries);
  apply_.Apply(std::move(entries));
}

void Node::OnApplied(const raft::Entry& last, size_t bytes) {
  members_.OnApplied(last.index, last.term);
  backlog_.OnApplied(last.index);
  leases_.OnApplied(last.term);
  reads_.OnApplied(last.index);
  proposer_.OnAppliedTerm(last.term);
  log_keeper_.OnApplied(last.index, bytes);
  space_.OnApplied(bytes);
  pressure_->OnApplied();
  snapshot_source_.OnApplied(last.index, bytes);
  integrity_.OnApplied();
  raft_.Applied(last.index);
  long_reads_.OnApplied();
  // After a crash, a member without a quorum has only its flushed state to tell the operator who
  // the members are, and whether the cluster had formed.
  if (members_.RefreshIfChanged(apply_.behind()) && store().roster().size != 0) {
    log_keeper_.FlushSoon();
  }
}

void Node::OnFetchSnapshot(const raft::SnapshotWanted& wanted) { snapshot_fetcher_.Fetch(wanted); }

void Node::OnInstallSnapshot(const raft::LogStart& start) {
  snapshot_fetcher_.Install([this, start](std::unique_ptr<kv::Engine> engine) {
    OnSnapshotOpened(start, std::move(engine));
  });
}

// The one moment at which the state changes other than by applying. On disk it has changed already.
void Node::OnSnapshotOpened(const raft::LogStart& start, std::unique_ptr<kv::Engine> engine) {
  snapshot_source_.EndAll("this member is installing a snapshot");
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
  backlog_.OnApplied(start.index);
  members_.Refresh();
  apply_.OnInstalled();
  integrity_.OnInstalled();
  rebuild_.OnInstalled();
  SetReplacing(false);
  leases_.OnApplied(start.term);
  reads_.OnApplied(start.index);
  proposer_.OnInstalled(start.term);
  raft_.Applied(start.index);
  log_keeper_.OnInstalled(start.index);
}

// ---- A state that is wrong. ----

void Node::OnIntegrityChanged() {
  TakeFence();
  leases_.OnRoleChange(RoleToAct());
  compactor_.OnRoleChange(RoleToAct());
  if (integrity_.diverged()) rebuild_.Start();
  if (!fenced()) return members_.Publish();
  catch_up_.End();  // every call is judged by itself from now on
  snapshot_source_.EndAll("this member is quarantined");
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
  reads_.Refuse(fenced() ? kv::ErrCorrupt() : absl::OkStatus());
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
