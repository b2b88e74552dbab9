#include "jepsen-style-tests/simulator/library/links.h"

#include <utility>

namespace conclave::sim::library {

namespace {

constexpr Duration kRedial = Milliseconds(100);

}  // namespace

Links::Links(Wire* wire, raft::NodeId id, MemberLane* lane)
    : LinksBase(lane, {}), wire_(wire), id_(id) {
  lane_->Post([this] { Tick(); });
}

absl::Status Links::Listen(server::PeerNetworkOptions options) {
  options_ = std::move(options);
  wire_->listeners[id_] = weak_from_this();
  return absl::OkStatus();
}

void Links::Ask(const std::string& address, Answered answered) {
  asked_[raft::NodeId(std::stoull(address))] = std::move(answered);
}

void Links::Close() {
  wire_->listeners.erase(id_);
  asked_.clear();
}

void Links::SetPeers(const raft::library::Addresses& members) {
  std::erase_if(peers_, [&](const auto& peer) {
    return !members.contains(peer.first) && (peer.second.listed || options_.is_removed(peer.first));
  });
  for (const auto& [id, address] : members) {
    if (id != id_) peers_[id].listed = true;
  }
}

void Links::Tick() {
  lane_->RunAt(lane_->Now() + kRedial, [this] { Tick(); });
  for (const auto& [id, answered] : asked_) {
    if (const std::shared_ptr<Links> remote = Reach(id)) {
      remote->OnCall(server::PeerMethod::kMembers, "", answered);
    } else {
      answered(absl::UnavailableError("no response"));
    }
  }
  for (auto& [id, peer] : peers_) {
    const std::shared_ptr<Links> remote = peer.remote.lock();
    const bool works = remote != nullptr && remote == Reach(id) && remote->peers_.contains(id_);
    // A broken connection loses messages for a while before it is noticed.
    if (peer.open_since && !works && wire_->network.Draw(2) == 0) {
      peer.open_since.reset();
      ReportUnreachable(id);
      FailCalls(id);
    }
    if (!peer.open_since) Dial(id, peer);
  }
}

std::shared_ptr<Links> Links::Reach(raft::NodeId id) {
  std::shared_ptr<Links> remote = wire_->listeners[id].lock();
  const bool cut = wire_->network.IsCut(id_.value(), id.value()) ||
                   wire_->network.IsCut(id.value(), id_.value());
  if (cut || remote == nullptr || remote->lane_->paused() || remote->lane_->silent())
    return nullptr;
  return remote;
}

void Links::Dial(raft::NodeId id, Peer& peer) {
  const std::shared_ptr<Links> remote = Reach(id);
  if (remote == nullptr) return;
  const server::VerdictKind verdict =
      remote->Accept({.cluster_id = options_.cluster_id,
                      .from = id_,
                      .to = id,
                      .urls = server::EncodeHelloUrls({std::to_string(id_.value())},
                                                      options_.instance, options_.claim_for(id))});
  if (verdict == server::VerdictKind::kRemoved) options_.removed();
  if (verdict != server::VerdictKind::kAccepted) return;
  peer.open_since = lane_->Now();
  peer.remote = remote;
}

server::VerdictKind Links::Accept(const server::Hello& hello) {
  if (hello.cluster_id != options_.cluster_id) {
    return options_.foreign_member(hello) ? server::VerdictKind::kRemoved
                                          : server::VerdictKind::kRefused;
  }
  if (options_.is_removed(hello.from)) return server::VerdictKind::kRemoved;
  bool accepted = false;
  options_.check_caller(hello, [&](const std::string& reason) { accepted = reason.empty(); });
  if (accepted) peers_.try_emplace(hello.from);
  return accepted ? server::VerdictKind::kAccepted : server::VerdictKind::kRefused;
}

void Links::Carry(const std::weak_ptr<Links>& to, std::function<void(Links&)> deliver) {
  if (lane_->silent() || to.expired()) return;
  wire_->network.Send(id_.value(), to.lock()->id_.value(), Carriage::kOnce,
                      [to, from = id_, deliver = std::move(deliver)] {
                        Links* const remote = to.lock().get();
                        if (remote == nullptr || !remote->peers_.contains(from)) return;
                        remote->lane_->Deliver([remote, deliver] { deliver(*remote); });
                      });
}

void Links::Send(std::vector<raft::Message> messages) {
  for (const raft::Message& message : messages) {
    if (ConnectedSince(message.to)) {
      Carry(peers_[message.to].remote,
            [message](Links& remote) { remote.PassToReceiver(message); });
    } else {
      RejectProposals(message);
    }
  }
}

void Links::Refuse(raft::NodeId /*peer*/, std::string_view why) {
  ThrowProcessEnded(/*bug=*/true, "a peer sent an invalid message: " + std::string(why));
}

std::optional<Instant> Links::ConnectedSince(raft::NodeId peer) const {
  return peers_.contains(peer) ? peers_.at(peer).open_since : std::nullopt;
}

void Links::CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request,
                     Duration timeout, Answer answer) {
  const uint64_t call =
      StartCall(peer, ConnectedSince(peer).has_value(), timeout, std::move(answer));
  if (!ConnectedSince(peer)) return;
  Carry(peers_[peer].remote, [caller = weak_from_this(), call, method, request](Links& remote) {
    remote.OnCall(
        method, request, [&remote, caller, call](const absl::StatusOr<std::string>& response) {
          remote.Carry(caller,
                       [call, response](Links& links) { links.FinishCall(call, response); });
        });
  });
}

}  // namespace conclave::sim::library
