#include "raft/replica/replica.h"

#include <functional>
#include <set>
#include <utility>

#include "base/random.h"
#include "base/seeded_bug.h"
#include "raft/transport/link_monitor.h"

namespace conclave::server {

namespace {

constexpr PeerMethod kSnapshotMethods[] = {PeerMethod::kSnapshotChunk,
                                           PeerMethod::kEncodedSnapshotChunk};

// Returns a random first ID, so that this run does not reuse the IDs of an earlier one.
uint64_t FirstId(uint64_t seed, std::string_view kind) {
  if (SEEDED_BUG(kRequestIdReused) && kind == "request") return 1;
  if (SEEDED_BUG(kReadIdReused) && kind == "read") return 1;
  return Random(seed).Stream(kind).Next();
}

SnapshotFetcherOptions FetcherOptions(const ReplicaOptions& options) {
  SnapshotFetcherOptions fetcher = options.snapshot_fetcher;
  fetcher.member = options.core.id;
  fetcher.first_session = FirstId(options.seed, "snapshot session");
  return fetcher;
}

}  // namespace

Replica::Replica(const ReplicaOptions& options, const Parts& parts, raft::RecoveredState recovered)
    : parts_(parts),
      election_timeout_(options.core.election_timeout),
      errors_(options.errors),
      backlog_(recovered),
      log_keeper_(
          options.log_keeper, parts.main, parts.background, parts.machine,
          [this](raft::LogIndex index) { stage_.Compacted(index); }, recovered),
      core_(options.core, std::move(recovered), options.seed, parts.main->Now()),
      proposer_({.member = options.core.id,
                 .first_request_id = FirstId(options.seed, "request"),
                 .first_proposal_id = FirstId(options.seed, "proposal"),
                 .timeout = options.request_timeout,
                 .window_bytes = options.flow.window_bytes,
                 .errors = errors_},
                parts.main, [this] { stage_.Wake(); }),
      reads_({.timeout = options.request_timeout,
              .applied = parts.machine->SnapshotPosition().index,
              .first_read_id = FirstId(options.seed, "read") / 2,
              .errors = errors_},
             parts.main, [this] { stage_.Wake(); }),
      log_watchdog_(options.log_watchdog, parts.main,
                    {.ask_peers = std::bind_front(&Replica::AskAboutDisks, this),
                     .warn = std::bind_front(&ReplicaOwner::OnWarning, parts.owner)}),
      snapshot_source_(
          options.snapshot_source, parts.main, parts.background, parts.machine, &core_,
          {.hold_log = [this](std::optional<raft::LogIndex> from) { log_keeper_.Hold(from); },
           .sent = [this](Duration elapsed) { parts_.owner->OnSnapshotSent(elapsed); },
           .log = [this](std::string_view line) { parts_.owner->OnSnapshotProgress(line); },
           .is_read_replica = [this](raft::NodeId id) { return parts_.owner->IsReadReplica(id); }}),
      snapshot_fetcher_(
          FetcherOptions(options), parts.main, parts.background, parts.peers, parts.machine,
          {.fetched =
               [this](const raft::LogStart& start) {
                 if (!parts_.owner->TakesSnapshot(start)) stage_.SnapshotFetched(start);
               },
           .log = [this](std::string_view line) { parts_.owner->OnSnapshotProgress(line); }}),
      flow_(options.flow, &core_, &backlog_, parts.transport, parts.machine,
            [this] { return parts_.owner->IsRebuilding(); }),
      stage_(parts.main, &core_, parts.wal, parts.transport, parts.peers, parts.machine,
             &log_watchdog_, &flow_, this),
      transfer_({.member = options.core.id,
                 .request_timeout = options.request_timeout,
                 .election_timeout = options.core.election_timeout,
                 .executor = parts.main,
                 .core = &core_,
                 .role = &role_,
                 .raft_stage = &stage_,
                 .errors = &errors_}),
      health_(options.core.id, parts.main, parts.peers, &core_,
              {.report = std::bind_front(&Replica::OwnHealth, this),
               .hand_over = [this](raft::NodeId to,
                                   raft::Term term) { takeover_.OnRequest(to, term); }}),
      takeover_({.member = options.core.id,
                 .election_timeout = election_timeout_,
                 .executor = parts.main,
                 .core = &core_,
                 .role = &role_,
                 .raft_stage = &stage_,
                 .health = &health_,
                 .warn = std::bind_front(&ReplicaOwner::OnWarning, parts.owner)}) {
  parts.peers->SetLinkObserver(std::bind_front(&Replica::OnLinks, this));
  for (const PeerMethod method : kSnapshotMethods) {
    parts.peers->SetHandler(method,
                            [this, method](std::string_view request, PeerCalls::Answer answer) {
                              if (parts_.owner->IsQuarantined()) {
                                return answer(absl::UnavailableError("this member is quarantined"));
                              }
                              snapshot_source_.Answer(request, std::move(answer),
                                                      method == PeerMethod::kEncodedSnapshotChunk);
                            });
  }
}

Replica::~Replica() {
  for (const PeerMethod method : kSnapshotMethods) parts_.peers->SetHandler(method, nullptr);
  parts_.peers->SetLinkObserver(nullptr);
}

void Replica::OnLinks(const LinkReport& report) {
  for (const auto& [peer, link] : report.links) {
    if (link.in_large_message) stage_.PeerSending(peer);
  }
  takeover_.OnLinks(report);
}

HealthReport Replica::OwnHealth() const {
  return {.term = core_.term(),
          .last_index = core_.last_index(),
          .applied = core_.applied(),
          .backlog_bytes = backlog_.bytes(),
          .disk_latency = log_watchdog_.latency(),
          .can_lead = core_.can_lead() && !parts_.owner->IsUnfitToLead(),
          .leader_is_late = takeover_.LeaderIsLate(),
          .leader_is_stalled = takeover_.LeaderIsStalled(),
          .leader_capacity = takeover_.LeaderCapacity()};
}

// A peer of an earlier release cannot report its disk, but would have exited if that hung.
void Replica::AskAboutDisks(Duration stalled_after, LogWatchdog::Answer done) {
  health_.Ask({.peers = health_.OtherVoters(), .timeout = election_timeout_},
              [this, stalled_after, done = std::move(done)](const HealthAnswers& answers) mutable {
                std::set<raft::NodeId> working;
                for (const auto& [peer, answer] : answers) {
                  if (!answer.report || answer.report->disk_latency < stalled_after) {
                    working.insert(peer);
                  }
                }
                done(health_.IsQuorum(working));
              });
}

// If all members are stuck in the same entries, a successor would stall the cluster too.
void Replica::OnApplyStalled() {
  HandOverIf([this](const HealthReport& peer) {
    return peer.applied > core_.applied() && peer.backlog_bytes <= backlog_.bytes() / 2;
  });
}

void Replica::HandOverIf(std::function<bool(const HealthReport&)> better) {
  const auto hand_over = [this, better = std::move(better),
                          term = core_.term()](const HealthAnswers& answers) {
    for (const auto& [peer, answer] : answers) {
      const bool suits = !answer.report || (answer.report->can_lead && better(*answer.report));
      if (suits && core_.term() == term) return stage_.Transfer(peer);
    }
  };
  health_.Ask({.peers = health_.OtherVoters(), .timeout = election_timeout_}, hand_over);
}

void Replica::OnApplied(const raft::Entry& last, size_t bytes) {
  backlog_.OnApplied(last.index);
  reads_.OnApplied(last.index);
  proposer_.OnAppliedTerm(last.term);
  log_keeper_.OnApplied(last.index, bytes);
  snapshot_source_.OnApplied(last.index, bytes);
  parts_.owner->AfterApply(bytes);
  stage_.Applied(last.index);
}

void Replica::InstallSnapshot(const raft::LogStart& start) {
  snapshot_fetcher_.Install([this, start](IncomingSnapshot& snapshot) {
    snapshot_source_.EndAll("this member is installing a snapshot");
    backlog_.OnApplied(start.index);
    snapshot.Activate(start);
    reads_.OnApplied(start.index);
    proposer_.OnInstalled(start.term);
    stage_.Applied(start.index);
    log_keeper_.OnInstalled(start.index);
  });
}

Replica::Stats Replica::stats() const {
  return {.proposals_pending = proposer_.pending(),
          .proposals_failed = proposer_.failed_total(),
          .slow_read_indexes = reads_.slow_total(),
          .wal_busy = log_watchdog_.writing(),
          .wal_hung_for = log_watchdog_.hung_for(),
          .snapshots_sent = snapshot_source_.stats(),
          .snapshots_fetched = snapshot_fetcher_.stats(),
          .log_held_for_snapshots = snapshot_source_.held()};
}

std::vector<raft::Proposal> Replica::TakeProposals(raft::Term term, bool leading) {
  return proposer_.TakeProposals(term, leading, flow_.AdmitsOwnWrites());
}

void Replica::OnAppend(const raft::AppendTask& task) {
  backlog_.OnAppend(task);
  if (!task.entries.empty()) {
    snapshot_source_.pace().OnAppended(task.entries.front().index, task.entries.back().index,
                                       parts_.main->Now());
  }
  parts_.owner->OnAppend(task);
}

void Replica::OnRoleChange(const raft::RoleChange& change) {
  role_ = change;
  proposer_.OnRoleChange(change);
  reads_.OnRoleChange(change);
  parts_.owner->OnRoleChange(change);
}

void Replica::OnProposalsFailed(const std::vector<raft::ProposalFailed>& failed) {
  proposer_.OnFailed(failed);
}

void Replica::OnReadsReady(const std::vector<raft::ReadReady>& ready) { reads_.OnReady(ready); }

void Replica::OnReadsFailed(const std::vector<raft::ReadFailed>& failed) {
  reads_.OnFailed(failed);
}

void Replica::OnFetchSnapshot(const raft::SnapshotWanted& wanted) {
  snapshot_fetcher_.Fetch(wanted);
}

void Replica::OnApply(std::vector<raft::Entry> entries) {
  parts_.machine->Apply(std::move(entries));
}

}  // namespace conclave::server
