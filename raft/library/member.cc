#include "raft/library/member.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/text.h"
#include "raft/library/first_start.h"

namespace conclave::raft::library {

namespace {

constexpr Duration kTickInterval = Milliseconds(50);

absl::Status Removed() {
  return absl::FailedPreconditionError("this member was removed from the cluster");
}

server::ReplicaOptions ReplicaOptionsOf(const Options& options, uint64_t seed) {
  server::ReplicaOptions replica{.seed = seed, .request_timeout = options.request_timeout};
  replica.core.id = NodeId(options.id);
  replica.core.election_timeout = options.election_timeout;
  replica.core.heartbeat_interval = replica.core.election_timeout / 10;
  replica.core.tail_entries_max = std::min(replica.core.tail_entries_max, options.snapshot_every);
  replica.log_keeper = {.entries_max = options.snapshot_every,
                        .bytes_max = options.snapshot_every_bytes};
  replica.log_watchdog.stall_max = {};  // a slow disk must not end the user's process
  return replica;
}

}  // namespace

Member::Member(const Options* options, const Threads& threads, UserMachine* machine)
    : options_(options), id_(options->id), threads_(threads), machine_(machine) {
  machine_->SetObserver(this);
}

Member::~Member() { threads_.main->CancelTimer(tick_timer_); }

absl::Status Member::Start(server::EventLoop* loop, Storage& storage, uint64_t seed) {
  const std::string& address = options_->members.at(options_->id);
  server::PeerNetworkOptions network;
  network.cluster_id = machine_->table().ClusterId();
  network.id = id_;
  network.listen_urls = {UrlOf(options_->listen.empty() ? address : options_->listen)};
  network.seed = seed;
  network.election_timeout = options_->election_timeout;
  network.log = [this](std::string_view line) { Log(line); };
  network.is_removed = [this](NodeId id) { return machine_->table().removed.contains(id); };
  network.removed = [this] { OnRemoved(); };
  PutFixed64(data_id_, storage.data_id);
  network.instance = storage.data_id;
  network.check_caller = [this](const server::Hello& hello, auto done) {
    done(ReasonToReject(hello));
  };
  auto started = server::PeerNetwork::Start(loop, threads_.names, std::move(network));
  if (!started.ok()) return started.status();
  network_ = *std::move(started);
  network_->SetHandler(server::PeerMethod::kMembers,
                       [this](std::string_view, server::PeerCalls::Answer answer) {
                         answer(logged_.Extend(machine_->table()).Encode());
                       });
  const server::Replica::Parts parts{.main = loop,
                                     .background = threads_.background,
                                     .wal = storage.wal.get(),
                                     .transport = network_.get(),
                                     .peers = network_.get(),
                                     .machine = machine_,
                                     .owner = this};
  logged_.Add(storage.recovered.entries);
  replica_ = std::make_unique<server::Replica>(ReplicaOptionsOf(*options_, seed), parts,
                                               std::move(storage.recovered));
  OnTableChanged();
  replica_->Start();
  Tick();
  return absl::OkStatus();
}

void Member::Submit(std::string_view command, Reply<Result> reply) {
  if (replica_->flow().IsOverloaded()) return reply(ErrorValues().too_many_requests);
  Propose({.body = command}, {}, std::move(reply));
}

void Member::AwaitRead(server::ReadGate::Done reply) {
  if (removed_) return reply(Removed());
  replica_->reads().Read(std::move(reply));
}

void Member::Add(NodeId id, const std::string& address, Reply<Result> reply) {
  AwaitRead([this, id, address, reply = std::move(reply)](const absl::Status& status) mutable {
    if (!status.ok()) return reply(status);
    if (machine_->table().removed.contains(id)) {
      return reply(absl::AlreadyExistsError(
          fmt::format("member {} was removed, and its ID cannot be used again", id.value())));
    }
    for (const NodeStatus::Member& member : this->status().members) {
      if (member.id != id.value() && member.address != address) continue;
      return reply(absl::AlreadyExistsError(
          fmt::format("member {} exists, at {}", member.id, member.address)));
    }
    Propose({.kind = Envelope::Kind::kAdd, .subject = id, .body = address},
            {.changes = {{MemberChangeKind::kAddLearner, id}}}, std::move(reply));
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

bool Member::HasQuorumWithout(NodeId id) const {
  const std::vector<NodeId>& voters = replica_->core().configuration().voters;
  const size_t connected = std::ranges::count_if(voters, [&](NodeId voter) {
    return voter != id && (voter == id_ || network_->ConnectedSince(voter).has_value());
  });
  return connected > (voters.size() - 1) / 2;
}

NodeStatus Member::status() const {
  const Core& core = replica_->core();
  NodeStatus status{.leader = leader_.value(),
                    .term = core.term().value(),
                    .commit_index = core.commit().value(),
                    .applied_index = machine_->applied_index(),
                    .snapshot_index = machine_->SnapshotPosition().index.value(),
                    .snapshots_installed = replica_->stats().snapshots_fetched.installed,
                    .removed = removed_,
                    .members = {}};
  for (const auto& [id, address] : KnownAddresses()) {
    if (!machine_->table().members.contains(id)) continue;
    status.members.push_back({id.value(), address, core.configuration().IsVoter(id)});
  }
  return status;
}

void Member::Propose(Envelope envelope, server::Proposer::Command command, Reply<Result> reply) {
  if (removed_) return reply(Removed());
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
  tick_timer_ = threads_.main->RunAt(threads_.main->Now() + kTickInterval, [this] { Tick(); });
  const MemberTable& table = machine_->table();
  if (table.members.contains(id_) && !table.started.contains(id_)) {
    ProposeOwn({.kind = Envelope::Kind::kStarted, .body = data_id_}, {});
  }
  if (leader_ == id_) PromoteLearner();
  commit_at_last_tick_ = replica_->core().commit();
}

void Member::PromoteLearner() {
  const Core& core = replica_->core();
  for (const PeerStatus& peer : core.Status().peers) {
    if (!peer.learner || !peer.recently_active || peer.match < commit_at_last_tick_) continue;
    if (peer.match == LogIndex(0) || !machine_->table().started.contains(peer.id)) continue;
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
}

void Member::OnRoleChange(const RoleChange& change) {
  if (std::exchange(leader_, change.leader) == change.leader) return;
  Log(leader_ == kNoNode
          ? fmt::format("no leader in term {}", change.term.value())
          : fmt::format("member {} leads term {}", HexId(leader_), change.term.value()));
  if (!options_->on_leader_change) return;
  threads_.apply->Post([options = options_, change] {
    options->on_leader_change(change.leader.value(), change.term.value());
  });
}

void Member::OnTableChanged() {
  if (machine_->table().removed.contains(id_)) return OnRemoved();
  std::vector<server::PeerAddress> peers;
  for (const auto& [id, address] : KnownAddresses()) peers.push_back({id, {UrlOf(address)}});
  network_->SetPeers(std::move(peers));
}

void Member::OnSnapshotFailed(const absl::Status& why) {
  Log(fmt::format("cannot save a snapshot, so the log keeps growing: {}", MessageOf(why)));
}

void Member::OnRemoved() {
  if (!std::exchange(removed_, true)) Log(MessageOf(Removed()));
}

// A member that started with an empty directory while the others were down is caught only here.
std::string Member::ReasonToReject(const server::Hello& hello) const {
  const MemberTable table = logged_.Extend(machine_->table());
  const auto known = table.started.find(hello.from);
  if (known == table.started.end() || known->second == server::InstanceOf(hello)) return {};
  return fmt::format("member {} has lost its data; remove it, and add a member with a new ID",
                     HexId(hello.from));
}

Addresses Member::KnownAddresses() const {
  Addresses addresses = AddressesOf(*options_);
  const MemberTable table = logged_.Extend(machine_->table());
  addresses.insert(table.members.begin(), table.members.end());
  for (const NodeId id : table.removed) addresses.erase(id);
  return addresses;
}

void Member::Log(std::string_view line) const {
  if (!options_->log) return;
  threads_.apply->Post([options = options_, text = std::string(line)] { options->log(text); });
}

}  // namespace conclave::raft::library
