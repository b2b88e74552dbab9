#include "jepsen-style-tests/simulator/world/member_links.h"

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "jepsen-style-tests/simulator/world/garbled.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "raft/transport/codec.h"
#include "server/stages/etcd_errors.h"

namespace conclave::sim {

MemberLinks::MemberLinks(World* world, raft::NodeId self, MemberLane* lane)
    : LinksBase(lane, server::EtcdErrors()),
      world_(world),
      self_(self),
      monitor_(world->options().member.node.core.election_timeout),
      alive_(std::make_shared<MemberLinks*>(this)) {}

MemberLinks::~MemberLinks() { *alive_ = nullptr; }

void MemberLinks::SetLinkObserver(LinkObserver observer) {
  link_observer_ = std::move(observer);
  if (link_observer_ && world_->options().measures_links) TickLater();
}

void MemberLinks::TickLater() {
  const Duration election_timeout = world_->options().member.node.core.election_timeout;
  lane_->RunAt(lane_->Now() + election_timeout / server::kLinkTicksPerElectionTimeout,
               [this] { Tick(); });
}

void MemberLinks::Tick() {
  TickLater();
  Network& network = world_->network();
  const End own = world_->member(self_).end();
  std::map<raft::NodeId, server::LinkTraffic> traffic;
  for (const size_t position : world_->Members()) {
    const Member& peer = world_->member(position);
    if (peer.id() == self_) continue;
    traffic[peer.id()] = {
        .bytes = network.BytesCarried(own, peer.end()) + network.BytesCarried(peer.end(), own),
        .in_large_message = network.BytesQueued(peer.end(), own) > 0};
  }
  const server::LinkReport report = monitor_.Tick(lane_->Now(), traffic);
  for (const auto& [peer, unused] : traffic) Ping(peer);
  link_observer_(report);
}

void MemberLinks::Ping(raft::NodeId peer) {
  const End own = world_->member(self_).end();
  const End other = world_->member(peer).end();
  const auto pong = [alive = std::weak_ptr(alive_), peer, sent = lane_->Now()] {
    const auto links = alive.lock();
    if (links != nullptr) (*links)->monitor_.OnPong(peer, sent, (*links)->lane_->Now());
  };
  const auto answer = [world = world_, own, other, pong] {
    world->network().Send(other, own, Carriage::kOnce, pong);
  };
  world_->network().Send(own, other, Carriage::kOnce, [world = world_, peer, answer] {
    if (!world->member(peer).silent()) world->member(peer).lane().Deliver(answer);
  });
}

void MemberLinks::Send(std::vector<raft::Message> messages) {
  for (const raft::Message& message : messages) SendOne(message);
}

void MemberLinks::SendOne(const raft::Message& message) {
  // To a member without a machine nothing can be said.
  Member* const peer = world_->FindMember(message.to);
  if (lane_->silent() || peer == nullptr) return;
  const bool proposals = std::holds_alternative<raft::ProposeRequest>(message.body);
  if (proposals && !connected_.contains(message.to)) return RejectProposals(message);
  const auto* const request = std::get_if<raft::AppendRequest>(&message.body);
  if (request != nullptr && !request->entries.empty() && world_->network().RepeatsOneIn(4)) {
    // What a leader says that sends less at a time is as true, and may come just as well.
    raft::Message shorter = message;
    auto& entries = std::get<raft::AppendRequest>(shorter.body).entries;
    entries.resize(world_->network().Draw(entries.size()));
    Carry(shorter, peer->end());
  }
  Carry(message, peer->end());
  if (world_->network().Garbles()) CarryGarbled(message, peer->end());
}

void MemberLinks::Carry(const raft::Message& message, End to) {
  world_->invariants().OnSent(message);
  std::string bytes;
  raft::EncodeMessage(message, bytes);
  const size_t size = bytes.size();
  const bool once = std::holds_alternative<raft::ProposeRequest>(message.body);
  world_->network().Send(
      world_->member(self_).end(), to, once ? Carriage::kOnce : Carriage::kDatagram,
      [world = world_, to = message.to, bytes = Bytes::Copy(bytes)] {
        world->trace().Mix(bytes.view());
        world->member(to).ReceiveFromPeer(bytes);
      },
      size);
}

// After the message itself. The invariants need not hear of it: it must come to nothing.
void MemberLinks::CarryGarbled(const raft::Message& message, End to) {
  std::string bytes;
  raft::EncodeMessage(Garbled(message, world_->network().Draw(1 << 20)), bytes);
  world_->network().Send(world_->member(self_).end(), to, Carriage::kOnce,
                         [world = world_, to = message.to, bytes = Bytes::Copy(bytes)] {
                           world->member(to).ReceiveFromPeer(bytes, /*garbled=*/true);
                         });
}

void MemberLinks::Refuse(raft::NodeId peer, std::string_view why) {
  uint64_t& garbled = garbled_[peer];
  if (garbled > 0) {
    --garbled;
    return;
  }
  world_->Report(
      fmt::format("raft: refused: {} refuses what {} said: {}", self_.value(), peer.value(), why));
}

void MemberLinks::Receive(const Bytes& bytes, bool garbled) {
  absl::StatusOr<raft::Message> message = raft::DecodeMessage(bytes);
  CHECK_MSG(message.ok(), MessageOf(message.status()));
  OnConnected(message->from);
  if (garbled) ++garbled_[message->from];
  PassToReceiver(*std::move(message));
}

std::optional<Instant> MemberLinks::ConnectedSince(raft::NodeId peer) const {
  const auto since = connected_.find(peer);
  if (since == connected_.end()) return std::nullopt;
  return since->second;
}

void MemberLinks::OnUnreachable(raft::NodeId peer) {
  connected_.erase(peer);
  FailCalls(peer);
  ReportUnreachable(peer);
}

void MemberLinks::CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request,
                           Duration timeout, Answer answer) {
  const bool connected = connected_.contains(peer);
  const uint64_t id = StartCall(peer, connected, timeout, std::move(answer));
  if (!connected) return;
  const size_t size = request.size();
  world_->network().Send(
      world_->member(self_).end(), world_->member(peer).end(), Carriage::kStream,
      [world = world_, alive = std::weak_ptr(alive_), from = self_, to = peer, id, method,
       request = std::move(request)] { Ask(world, alive, from, to, id, method, request); },
      size);
}

absl::StatusOr<std::string> MemberLinks::CallPeerAndWait(raft::NodeId peer,
                                                         server::PeerMethod method,
                                                         const std::string& request, Duration) {
  Member* const other = world_->FindMember(peer);
  if (other == nullptr) return absl::UnavailableError("no such member");
  return world_->member(self_).CallAndWait(*other, method, request);
}

// The question has arrived at `to`; the answer goes back over the network.
void MemberLinks::Ask(World* world, std::weak_ptr<MemberLinks*> asker, raft::NodeId from,
                      raft::NodeId to, uint64_t question, server::PeerMethod method,
                      const std::string& request) {
  world->member(to).AskedByPeer(
      method, request, [world, asker, from, to, question](absl::StatusOr<std::string> answer) {
        if (world->member(to).silent()) return;
        world->network().Send(world->member(to).end(), world->member(from).end(), Carriage::kStream,
                              [asker, question, answer = std::move(answer)] {
                                const auto links = asker.lock();
                                if (links == nullptr) return;
                                (*links)->lane_->Deliver([asker, question, answer] {
                                  const auto still = asker.lock();
                                  if (still != nullptr) (*still)->FinishCall(question, answer);
                                });
                              });
      });
}

}  // namespace conclave::sim
