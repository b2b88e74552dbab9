// One process's end of the simulated network between members: raft's messages, as the bytes that
// the real transport would carry, and the questions of raft/transport/peer_calls.h. It keeps what a
// real connection knows: whether the peer can be reached at all. Dies with its process.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/simulator/world/links_base.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "jepsen-style-tests/simulator/world/network.h"
#include "raft/transport/link_monitor.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"

namespace conclave::sim {

class World;

class MemberLinks : public LinksBase {
 public:
  MemberLinks(World* world, raft::NodeId self, MemberLane* lane);
  ~MemberLinks() override;

  void Send(std::vector<raft::Message> messages) override;
  // Only what comes garbled may be refused.
  void Refuse(raft::NodeId peer, std::string_view why) override;

  void SetLinkObserver(LinkObserver observer) override;
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;
  absl::StatusOr<std::string> CallPeerAndWait(raft::NodeId peer, server::PeerMethod method,
                                              const std::string& request,
                                              Duration timeout) override;

  // From the world, on this member's lane.
  void Receive(const Bytes& bytes, bool garbled);
  // The peer can be reached, from now on if it could not before.
  void OnConnected(raft::NodeId peer) { connected_.emplace(peer, lane_->Now()); }
  void OnUnreachable(raft::NodeId peer);

 private:
  void TickLater();
  void Tick();
  void Ping(raft::NodeId peer);
  void SendOne(const raft::Message& message);
  void Carry(const raft::Message& message, End to);
  void CarryGarbled(const raft::Message& message, End to);
  static void Ask(World* world, std::weak_ptr<MemberLinks*> asker, raft::NodeId from,
                  raft::NodeId to, uint64_t question, server::PeerMethod method,
                  const std::string& request);

  World* const world_;
  const raft::NodeId self_;
  std::map<raft::NodeId, Instant> connected_;  // since when
  std::map<raft::NodeId, uint64_t> garbled_;   // that have come and were not refused yet
  server::LinkMonitor monitor_;
  LinkObserver link_observer_;
  std::shared_ptr<MemberLinks*> alive_;
};

}  // namespace conclave::sim
