#include "raft/library/member.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "raft/library/admission.h"
#include "raft/library/first_start.h"
#include "raft/transport/network_wait.h"

namespace conclave::raft::library {

namespace {

constexpr Duration kTickInterval = Milliseconds(50);
constexpr char kLogFull[] =
    "this member's log is full, because it cannot save a snapshot; fix the error in Options::log";

server::ReplicaOptions ReplicaOptionsOf(const Host& host) {
  const Options& options = *host.options;
  server::ReplicaOptions replica = host.replica;
  replica.request_timeout = options.request_timeout;
  replica.core.id = NodeId(options.id);
  replica.core.election_timeout = options.election_timeout;
  replica.core.heartbeat_interval = replica.core.election_timeout / 10;
  replica.core.tail_entries_max =
      std::min(replica.core.tail_entries_max, SnapshotInterval::Of(options).entries);
  replica.log_keeper = {.entries_max = UINT64_MAX, .bytes_max = SIZE_MAX};  // see SnapshotSaver
  for (Duration* wait : {&replica.log_watchdog.stall_max, &replica.flow.leader_stall_max,
                         &replica.snapshot_fetcher.call_timeout}) {
    *wait = server::NetworkWait(*wait, options.election_timeout);
  }
  replica.log_watchdog.directory = options.directory;
  replica.log_watchdog.exits = false;  // a slow disk must not end the user's process
  return replica;
}

}  // namespace

Member::Member(const Host& host, Storage* storage, StateMachine* user)
    : host_(host),
      options_(*host.options),
      id_(options_.id),
      storage_(storage),
      machine_(host, user, storage, this),
      saver_(host, &machine_, storage->snapshots.get(), std::bind_front(&Member::OnSaved, this)),
      promotion_(options_.election_timeout) {}

absl::Status Member::Start() {
  logged_.Add(storage_->recovered.entries);
  server::PeerNetworkOptions network;
  network.cluster_id = LoggedTable().NetworkId();
  network.id = id_;
  network.instance = storage_->data_id;
  network.seed = host_.replica.seed;
  network.election_timeout = options_.election_timeout;
  network.log = [this](std::string_view line) { host_.Log(line); };
  network.is_removed = [this](NodeId id) {
    return !superseded_ && LoggedTable().removed.contains(id);
  };
  network.removed = [this] { OnRemoved(); };
  network.claim_for = std::bind_front(&Member::Claim, this);
  network.foreign_member = [this](const server::Hello& hello) {
    if (PredatesRecovery(LoggedTable(), hello)) return !superseded_;
    CheckCaller(hello);
    return false;
  };
  network.check_caller = [this](const server::Hello& hello, auto done) {
    upgraded_.erase(hello.from);
    if (!server::ClaimOf(hello).empty()) upgraded_.insert(hello.from);
    done(CheckCaller(hello));
  };
  if (absl::Status status = host_.network->Listen(std::move(network)); !status.ok()) return status;
  host_.network->calls().SetHandler(server::PeerMethod::kMembers,
                                    [this](std::string_view, server::PeerCalls::Answer answer) {
                                      answer(LoggedTable().Encode());
                                    });
  guard_ = std::make_unique<server::RollbackGuard>(
      server::RollbackGuard::Parts{&host_.network->transport(), &host_.network->calls(), host_.main,
                                   host_.fs, options_.directory});
  const server::Replica::Parts parts{.main = host_.main,
                                     .background = host_.background,
                                     .wal = storage_->wal.get(),
                                     .transport = guard_.get(),
                                     .peers = &host_.network->calls(),
                                     .machine = &machine_,
                                     .owner = this};
  replica_ = std::make_unique<server::Replica>(ReplicaOptionsOf(host_), parts,
                                               std::move(storage_->recovered));
  guard_->Watch(&core(), {.rolled_back = nullptr, .contradicted = [this] { OnContradicted(); }});
  OnTableChanged();
  replica_->Start();
  Tick();
  return Storage::Confirm(host_);
}

void Member::Stop() {
  machine_.Cancel();
  saver_.Cancel();
  replica_ = nullptr;
  guard_ = nullptr;
  waiting_.clear();
}

void Member::Submit(std::string_view command, std::optional<Term> term, Reply<Result> reply) {
  if (term && !(core().leading() && core().term() == *term)) return reply(ErrorValues().not_leader);
  if (SEEDED_BUG(kSubmitOutlivesTerm)) term.reset();
  // A long log that is replayed after a restart is no overload, so commands wait for it.
  if (replica_->flow().IsOverloaded() && machine_.IsCurrent())
    return reply(ErrorValues().too_many_requests);
  if (log_full_) return reply(absl::ResourceExhaustedError(kLogFull));
  Propose({.body = command}, {.only_in_term = term}, std::move(reply));
}

void Member::AwaitRead(server::ReadGate::Done reply) {
  if (!serving_.ok()) return reply(serving_);
  replica_->reads().Read(std::move(reply));
}

void Member::Read(bool linearizable, Task query, Reply<absl::Status> reply) {
  auto run = [this, query = std::move(query),
              reply = std::move(reply)](const absl::Status& status) mutable {
    if (!status.ok()) return reply(status);
    Task task = [query = std::move(query), reply = std::move(reply)]() mutable {
      query();
      reply(absl::OkStatus());
    };
    machine_.WhenCurrent(
        [this, task = std::move(task)]() mutable { host_.apply->Post(std::move(task)); });
  };
  if (linearizable) return AwaitRead(std::move(run));
  run(contradicted_ ? serving_ : absl::OkStatus());
}

void Member::Snapshot(Reply<SnapshotSaver::Result> reply) {
  machine_.WhenCurrent(
      [this, reply = std::move(reply)]() mutable { saver_.Save(std::move(reply)); });
}

void Member::Add(NodeId id, const std::string& address, bool learner, Reply<Result> reply) {
  AwaitRead(
      [this, id, address, learner, reply = std::move(reply)](const absl::Status& status) mutable {
        if (!status.ok()) return reply(status);
        if (machine_.table().removed.contains(id)) {
          return reply(absl::AlreadyExistsError(
              fmt::format("member {} was removed, and its ID cannot be used again", id.value())));
        }
        for (const NodeStatus::Member& member : this->status().members) {
          const NodeId peer(member.id);
          if (learner && peer != id_ && machine_.table().started.contains(peer) &&
              !upgraded_.contains(peer)) {
            return reply(absl::FailedPreconditionError(
                fmt::format("cannot add a learner: member {} has not connected, or runs release "
                            "0.4.0; start, upgrade or remove it",
                            member.id)));
          }
          if (member.id != id.value() && member.address != address) continue;
          return reply(absl::AlreadyExistsError(
              fmt::format("member {} exists, at {}", member.id, member.address)));
        }
        Propose({.kind = learner ? Envelope::Kind::kAddLearner : Envelope::Kind::kAdd,
                 .subject = id,
                 .body = address},
                {.changes = {{MemberChangeKind::kAddLearner, id}}}, std::move(reply));
      });
}

void Member::AllowVote(NodeId id, Reply<Result> reply) {
  AwaitRead([this, id, reply = std::move(reply)](const absl::Status& status) mutable {
    if (!status.ok()) return reply(status);
    if (!machine_.table().learners.contains(id)) {
      return reply(absl::NotFoundError(fmt::format("member {} is not a learner", id.value())));
    }
    Propose({.kind = Envelope::Kind::kAllowVote, .subject = id}, {}, std::move(reply));
  });
}

void Member::Remove(NodeId id, Reply<Result> reply) {
  AwaitRead([this, id, reply = std::move(reply)](const absl::Status& status) mutable {
    if (!status.ok()) return reply(status);
    if (replica_->core().configuration().IsVoter(id) && !HasQuorumWithout(id)) {
      return reply(
          absl::FailedPreconditionError(fmt::format("cannot remove member {}: no majority of the "
                                                    "other voters is connected; remove the failed "
                                                    "members first",
                                                    id.value())));
    }
    Propose({.kind = Envelope::Kind::kRemove, .subject = id},
            {.changes = {{MemberChangeKind::kRemove, id}}}, std::move(reply));
  });
}

bool Member::IsConnected(NodeId id) const {
  return id == id_ || host_.network->calls().ConnectedSince(id).has_value();
}

bool Member::HasQuorumWithout(NodeId id) const {
  const std::vector<NodeId>& voters = replica_->core().configuration().voters;
  const size_t connected = std::ranges::count_if(
      voters, [&](NodeId voter) { return voter != id && IsConnected(voter); });
  return connected > (voters.size() - 1) / 2;
}

NodeStatus Member::status() const {
  const Core& core = replica_->core();
  NodeStatus status{.leader = leader_.value(),
                    .term = core.term().value(),
                    .commit_index = core.commit().value(),
                    .applied_index = machine_.applied_index(),
                    .snapshot_index = machine_.SnapshotPosition().index.value(),
                    .snapshots_installed = snapshots_restored_,
                    .removed = removed_,
                    .members = {}};
  for (const auto& [id, address] : AddressesOf(options_, LoggedTable())) {
    if (!machine_.table().members.contains(id)) continue;
    status.members.push_back(
        {id.value(), address, !superseded_ && core.configuration().IsVoter(id)});
  }
  return status;
}

std::vector<Node::Progress> Member::progress() const {
  const CoreStatus own = core().Status();
  std::vector<Node::Progress> all;
  for (const auto& [id, address] : machine_.table().members) {
    const auto found = std::ranges::find(own.peers, id, &PeerStatus::id);
    const PeerStatus peer = found != own.peers.end() ? *found : PeerStatus();
    const LogIndex match = id == id_ ? own.durable : peer.match;
    all.push_back({.id = id.value(),
                   .learner = machine_.table().learners.contains(id),
                   .connected = IsConnected(id),
                   .match_index = match.value(),
                   .match_term = core().LogStartAt(match).value_or(LogStart()).term.value(),
                   .needs_snapshot = peer.needs_snapshot});
  }
  return all;
}

void Member::Propose(Envelope envelope, server::Proposer::Command command, Reply<Result> reply) {
  if (!serving_.ok()) return reply(serving_);
  command.is_control = envelope.kind != Envelope::Kind::kUser;
  const absl::StatusOr<uint64_t> id =
      replica_->proposer().Admit(envelope.body.size(), command.is_control);
  if (!id.ok()) return reply(id.status());
  envelope.proposer = id_;
  envelope.request_id = *id;
  command.payload = EncodeEnvelope(envelope);
  waiting_.emplace(*id, std::move(reply));
  replica_->proposer().Propose(*id, std::move(command), [this, id = *id](const absl::Status& why) {
    waiting_.extract(id).mapped()(why);
  });
}

void Member::OnResult(uint64_t request_id, std::string result) {
  auto waiter = waiting_.extract(request_id);
  if (waiter.empty()) return;
  replica_->proposer().Complete(request_id);
  waiter.mapped()(std::move(result));
}

void Member::ProposeOwn(const Envelope& envelope, server::Proposer::Command command) {
  if (std::exchange(own_command_pending_, true)) return;
  Propose(envelope, std::move(command),
          Reply<Result>([this](const Result&) { own_command_pending_ = false; }));
}

void Member::Tick() {
  host_.main->RunAt(host_.main->Now() + kTickInterval, [this] { Tick(); });
  const MemberTable& table = machine_.table();
  const bool has_state = machine_.IsCurrent() || SEEDED_BUG(kVoterBeforeRestore);
  if (has_state && table.members.contains(id_) && !table.started.contains(id_)) {
    std::string data_id;
    PutFixed64(data_id, storage_->data_id);
    ProposeOwn({.kind = Envelope::Kind::kStarted, .body = data_id}, {});
  }
  promotion_.Observe(host_.main->Now(), replica_->core().commit());
  if (leader_ == id_) PromoteNewMember();
  saver_.Tick();
  LimitUnsavedLog();
}

void Member::LimitUnsavedLog() {
  using enum SnapshotSaver::Overrun;
  const bool full = saver_.overrun() >= (core().leading() ? kLeaderStops : kFollowerStops);
  if (std::exchange(log_full_, full) != full) {
    replica_->flow().SetLogFull(full);
    host_.Log(full ? "the log is full: accepting no commands until this member has a new snapshot"
                   : "the log is no longer full");
  }
  if (!core().leading() || !IsUnfitToLead() || host_.main->Now() < next_hand_over_) return;
  next_hand_over_ = host_.main->Now() + 2 * options_.election_timeout;
  replica_->HandOverIf([commit = core().commit()](const server::HealthReport& peer) {
    return peer.last_index >= commit;
  });
}

void Member::PromoteNewMember() {
  const Core& core = replica_->core();
  for (const PeerStatus& peer : core.Status().peers) {
    if (!peer.learner || !promotion_.KeepsUp(peer)) continue;
    if (!machine_.table().started.contains(peer.id)) continue;
    if (machine_.table().learners.contains(peer.id)) continue;
    // Without the precondition, a promotion that waited for the learner's removal would add it
    // again.
    ProposeOwn(
        {.kind = Envelope::Kind::kPromote, .subject = peer.id},
        {.only_in_term = core.term(),
         .changes = {{MemberChangeKind::kAddVoter, peer.id}},
         .precondition = [&core, id = peer.id] { return core.configuration().IsLearner(id); }});
  }
}

void Member::OnAppend(const AppendTask& task) {
  if (logged_.OnAppend(task)) OnTableChanged();
}

void Member::OnApplied(const Entry& last, size_t bytes) {
  logged_.OnApplied(last.index);
  replica_->OnApplied(last, bytes);
  if (!SEEDED_BUG(kTransferStopsSnapshots) || !replica_->snapshot_source().held())
    saver_.OnApplied(last.index, bytes);
  if (leader_ != id_ || last.term != core().term() || !options_.on_leader_ready) return;
  if (std::exchange(ready_term_, last.term) == last.term) return;
  host_.apply->Post([this, term = last.term] { options_.on_leader_ready(term.value()); });
}

void Member::OnRestored(LogIndex index) {
  ++snapshots_restored_;
  saver_.OnRestored(index);
}

void Member::OnSaved(const SnapshotSaver::Result& index) {
  if (index.ok()) return replica_->log_keeper().OnDurable(LogIndex(*index));
  host_.Log(fmt::format("cannot save a snapshot, so the log keeps growing: {}",
                        MessageOf(index.status())));
}

void Member::OnSnapshotCorrupt() {
  host_.Log("this member's snapshot is corrupt: saving a new one; check the disk");
  saver_.Save(Reply<SnapshotSaver::Result>([this](const SnapshotSaver::Result& saved) {
    // Another leader can send its own snapshot.
    if (!saved.ok() && replica_ != nullptr) replica_->Transfer(kNoNode);
  }));
}

void Member::SetLeader(NodeId leader) {
  if (!serving_.ok()) leader = kNoNode;
  if (std::exchange(leader_, leader) == leader) return;
  const uint64_t term = core().term().value();
  host_.Log(leader == kNoNode ? fmt::format("no leader in term {}", term)
                              : fmt::format("member {} leads term {}", HexId(leader), term));
  if (!options_.on_leader_change) return;
  host_.apply->Post([this, leader, term] { options_.on_leader_change(leader.value(), term); });
}

MemberTable Member::LoggedTable() const {
  MemberTable table = logged_.Extend(machine_.table());
  table.recovery_id = std::max(table.recovery_id, storage_->recovery_id);
  return table;
}

void Member::OnTableChanged() {
  if (machine_.table().removed.contains(id_)) return OnRemoved();
  host_.network->SetPeers(superseded_ ? Addresses() : AddressesOf(options_, LoggedTable()));
}

void Member::OnRemoved() {
  if (!std::exchange(removed_, true)) StopServing("this member was removed from the cluster");
}

void Member::StopServing(const std::string& reason) {
  serving_ = absl::FailedPreconditionError(reason);
  host_.Log(reason);
  SetLeader(kNoNode);
}

void Member::Supersede(const std::string& reason) {
  superseded_ = true;
  StopServing(reason);
  host_.main->Post([this] { OnTableChanged(); });  // the network may be calling
  host_.background->Post([this, reason] {
    if (const absl::Status status = Storage::Supersede(host_, reason); !status.ok())
      host_.Log(MessageOf(status));
  });
}

void Member::OnContradicted() {
  contradicted_ = true;
  Supersede(
      "the leader contradicts commands that this member has committed, because the disks of a "
      "majority were rolled back; it keeps the commands that they have lost");
}

bool Member::IsIntended(const MemberTable& table) const {
  return !options_.create_if_missing && table.started.contains(id_);
}

bool Member::IsOnlyListed(const MemberTable& table, NodeId id) const {
  return options_.members.contains(id.value()) && !table.members.contains(id) &&
         !table.removed.contains(id);
}

std::string Member::Claim(NodeId peer) {
  const MemberTable table = LoggedTable();
  return ClaimFor(table, peer,
                  {.peer_is_only_listed = IsOnlyListed(table, peer),
                   .may_yield = !IsIntended(table) && !table.started.contains(peer),
                   .commits = guard_->ClaimFor(peer)});
}

// A member that started with an empty directory while the others were down is caught only here.
std::string Member::CheckCaller(const server::Hello& hello) {
  if (superseded_) return std::string(MessageOf(serving_));
  MemberTable table = LoggedTable();
  // A working cluster that was created on purpose outranks an earlier one on the same addresses.
  const bool intended = IsIntended(table);
  table.started[id_] = storage_->data_id;
  const Admission admission = Admit(table, id_, hello);
  if (admission.proves_loss && !intended && !SEEDED_BUG(kEarlierDataIgnored)) {
    Supersede(
        fmt::format("this member belongs to a second cluster, because member {} reports that {}",
                    HexId(hello.from), admission.rejection));
  } else if (serving_.ok() && IsOnlyListed(table, hello.from) &&
             FormsSecondCluster(table, id_, hello)) {
    StopServing(fmt::format(
        "this member's data belongs to a cluster without member {}, but that member runs another "
        "cluster with this one; to keep this data, stop the other members, empty their directories "
        "and add them with AddMember",
        HexId(hello.from)));
  }
  if (!admission.rejection.empty() || hello.cluster_id != table.NetworkId())
    return admission.rejection;
  return guard_->Admit(hello.from, ExtensionOf(hello).commits);
}

}  // namespace conclave::raft::library
