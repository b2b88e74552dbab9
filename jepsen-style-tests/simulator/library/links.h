// One process's end of the simulated network: a model of the library's TcpNetwork. A member's
// address is its ID, and a handshake takes no time. One thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "jepsen-style-tests/simulator/world/links_base.h"
#include "jepsen-style-tests/simulator/world/network.h"
#include "raft/library/host.h"

namespace conclave::sim::library {

class Links;

// All that the processes share.
struct Wire {
  Network network;
  std::map<raft::NodeId, std::weak_ptr<Links>> listeners = {};
};

class Links : public raft::library::Network,
              private LinksBase,
              public std::enable_shared_from_this<Links> {
 public:
  Links(Wire* wire, raft::NodeId id, MemberLane* lane);

  absl::Status Listen(server::PeerNetworkOptions options) override;
  void Ask(const std::string& address, Answered answered) override;
  void Close() override;
  void SetPeers(const raft::library::Addresses& members) override;
  raft::Transport& transport() override { return *this; }
  server::PeerCalls& calls() override { return *this; }

 private:
  struct Peer {
    bool listed = false;  // otherwise it has dialled this member
    std::optional<Instant> open_since = {};
    std::weak_ptr<Links> remote = {};
  };

  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override;
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;

  void Tick();
  // Returns the process that listens for `id`, or null if it would not respond.
  std::shared_ptr<Links> Reach(raft::NodeId id);
  void Dial(raft::NodeId id, Peer& peer);
  server::VerdictKind Accept(const server::Hello& hello);
  // Runs `deliver` in the process `to`, unless the message is lost.
  void Carry(const std::weak_ptr<Links>& to, std::function<void(Links&)> deliver);

  Wire* const wire_;
  const raft::NodeId id_;
  server::PeerNetworkOptions options_;
  std::map<raft::NodeId, Peer> peers_;
  std::map<raft::NodeId, Answered> asked_;
};

}  // namespace conclave::sim::library
