#include "jepsen-style-tests/simulator/forming/links.h"

#include <memory>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"
#include "server/stages/etcd_errors.h"

namespace conclave::sim::forming {
namespace {

constexpr Duration kJoinTimeout = Seconds(4);
constexpr Duration kLinkTick = Milliseconds(200);
constexpr Duration kPeerTimeout = Seconds(1);

struct JoinExchange {
  void Finish() {
    if (done) std::exchange(done, nullptr)(replies);
  }
  void OnResponse(size_t index, const absl::StatusOr<std::string>& response) {
    if (pending.erase(index) == 0) return;
    replies[index].response = response;
    if (pending.empty()) Finish();
  }

  server::JoinTransport::Done done;
  std::vector<server::JoinTransport::Reply> replies;
  std::set<size_t> pending;
};

}  // namespace

void JoinCalls::Ask(const std::string& url, const std::string& request, Done done) {
  if (lane_->silent()) return;
  const auto exchange = std::make_shared<JoinExchange>();
  exchange->done = std::move(done);
  const uint64_t run = world_->machine(machine_).run();
  for (const size_t to : world_->Resolve(url)) {
    const size_t index = exchange->replies.size();
    exchange->replies.push_back({PeerUrlOf(to), absl::UnavailableError("no response")});
    exchange->pending.insert(index);
    if (to >= world_->machines()) continue;
    const auto respond = [world = world_, from = machine_, run, to, exchange,
                          index](const absl::StatusOr<std::string>& response) {
      world->SendToProcess(to, from, run, Carriage::kDatagram,
                           [exchange, index, response] { exchange->OnResponse(index, response); });
    };
    world_->network().Send(
        machine_, to, Carriage::kDatagram,
        [world = world_, to, request, respond] { world->machine(to).OnJoin(request, respond); });
  }
  const bool unknown = exchange->replies.empty();
  if (unknown) exchange->replies.push_back({url, absl::NotFoundError("the name has no address")});
  lane_->RunAt(lane_->Now() + (unknown ? Duration::zero() : kJoinTimeout),
               [exchange] { exchange->Finish(); });
}

Links::Links(FormingWorld* world, size_t machine, MemberLane* lane, LinksOptions options)
    : LinksBase(lane, server::EtcdErrors()),
      world_(world),
      machine_(machine),
      options_(std::move(options)) {
  lane_->Post([this] { Tick(); });
}

void Links::SetPeers(const server::UrlsByMember& urls) {
  for (auto& [id, peer] : peers_) {
    const bool stays = peer.unlisted && !options_.is_removed(id);
    if (!stays && peer.leaves == kNever) peer.leaves = lane_->Now() + kPeerTimeout;
  }
  for (const auto& [id, listed] : urls) {
    if (id == options_.id) continue;
    Peer& peer = peers_[id];
    if (!peer.open_since) peer.machine = MachineAt(listed.front());
    peer.addresses.clear();
    for (const std::string& url : listed) peer.addresses.insert(MachineAt(url));
    if (peer.caller) peer.addresses.insert(*peer.caller);
    peer.unlisted = false;
    peer.leaves = kNever;
  }
}

void Links::Tick() {
  const Instant now = lane_->Now();
  lane_->RunAt(now + kLinkTick, [this] { Tick(); });
  for (auto& [id, peer] : peers_) {
    if (!peer.open_since) {
      const auto next = peer.addresses.upper_bound(peer.machine);
      peer.machine = next != peer.addresses.end() ? *next : *peer.addresses.begin();
    }
    if (peer.leaves <= now) {
      Close(id, peer);
    } else if (!Responds(peer)) {
      if (now - peer.heard >= kPeerTimeout) Close(id, peer);
    } else {
      peer.heard = now;
      const Machine& other = world_->machine(peer.machine);
      const Links* remote = other.run() == peer.run ? other.links() : nullptr;
      if (remote == nullptr || !remote->peers_.contains(options_.id)) Close(id, peer);
      if (!peer.open_since) Dial(id, peer);
    }
  }
  std::erase_if(peers_, [now](const auto& entry) { return entry.second.leaves <= now; });
}

bool Links::Responds(const Peer& peer) const {
  return !world_->machine(peer.machine).paused() &&
         !world_->network().IsCut(machine_, peer.machine) &&
         !world_->network().IsCut(peer.machine, machine_);
}

void Links::Dial(raft::NodeId id, Peer& peer) {
  Machine& other = world_->machine(peer.machine);
  Links* const remote = other.links();
  if (remote == nullptr) return other.OnDialled(machine_);
  if (remote->options_.cluster != options_.cluster) return;
  if (remote->options_.is_removed(options_.id)) return options_.removed();
  const std::string claim = options_.locator->history().ClaimFor(id).SerializeAsString();
  if (remote->options_.id != id || !remote->Accept(options_.id, machine_, claim)) return;
  peer.open_since = peer.heard = lane_->Now();
  peer.run = other.run();
}

bool Links::Accept(raft::NodeId id, size_t from, const std::string& claim) {
  Peer& peer = peers_.try_emplace(id, Peer{.machine = from, .unlisted = true}).first->second;
  server::PeerUrls connected;
  if (peer.caller && Responds({.machine = *peer.caller})) {
    const Links* const caller = world_->machine(*peer.caller).links();
    if (caller != nullptr && caller->options_.id == id) connected = {PeerUrlOf(*peer.caller)};
  }
  bool accepted = peer.addresses.empty() ||
                  options_.locator->ReasonToReject(id, {PeerUrlOf(from)}, connected).empty();
  if (!accepted) return false;
  options_.locator->CheckCaller(id, /*instance=*/0, {}, claim,
                                [&](const std::string& reason) { accepted = reason.empty(); });
  if (accepted || peer.addresses.empty()) peer.addresses.insert(peer.caller.emplace(from));
  return accepted;
}

void Links::Close(raft::NodeId id, Peer& peer) {
  if (!std::exchange(peer.open_since, std::nullopt)) return;
  ReportUnreachable(id);
  FailCalls(id);
}

const Links::Peer* Links::OpenLink(raft::NodeId id) {
  const auto found = peers_.find(id);
  if (found == peers_.end() || lane_->silent()) return nullptr;
  Peer& peer = found->second;
  if (!peer.open_since && Responds(peer)) Dial(id, peer);
  return peer.open_since ? &peer : nullptr;
}

std::optional<Instant> Links::ConnectedSince(raft::NodeId peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? std::nullopt : found->second.open_since;
}

void Links::Send(std::vector<raft::Message> messages) {
  for (raft::Message& message : messages) {
    const Peer* const peer = OpenLink(message.to);
    if (peer == nullptr) {
      RejectProposals(message);
      continue;
    }
    const bool once = std::holds_alternative<raft::ProposeRequest>(message.body);
    world_->SendToProcess(machine_, peer->machine, peer->run,
                          once ? Carriage::kOnce : Carriage::kDatagram,
                          [other = &world_->machine(peer->machine), message = std::move(message)] {
                            Links& remote = *other->links();
                            if (!remote.peers_.contains(message.from)) return;
                            remote.PassToReceiver(message);
                          });
  }
}

void Links::Refuse(raft::NodeId peer, std::string_view why) {
  if (world_->machine(machine_).rolled_back()) return;
  world_->OnFailure(machine_, fmt::format("rejects a message of {:x}: {}", peer.value(), why));
}

void Links::CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request,
                     Duration timeout, Answer answer) {
  const Peer* const link = OpenLink(peer);
  const uint64_t call = StartCall(peer, link != nullptr, timeout, std::move(answer));
  if (link == nullptr) return;
  // `this` is used only within the caller's process, which may have exited by then.
  const auto respond =
      [this, world = world_, from = machine_, to = link->machine, call,
       run = world_->machine(machine_).run()](const absl::StatusOr<std::string>& response) {
        if (world->machine(to).links() == nullptr) return;
        world->SendToProcess(to, from, run, Carriage::kOnce,
                             [this, call, response] { FinishCall(call, response); });
      };
  world_->SendToProcess(
      machine_, link->machine, link->run, Carriage::kOnce,
      [other = &world_->machine(link->machine), method, request = std::move(request), respond] {
        other->links()->OnCall(method, request, respond);
      });
}

}  // namespace conclave::sim::forming
