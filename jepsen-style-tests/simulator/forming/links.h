// One process's end of the simulated network in the forming world: a model of SocketJoinTransport
// for a node without data, and one of PeerNetwork for a member. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/simulator/world/links_base.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"
#include "server/membership/join_transport.h"
#include "server/membership/startup/member_locator.h"

namespace conclave::sim::forming {

class FormingWorld;

// Join calls and their responses are datagrams, so they can be lost, delayed and duplicated.
class JoinCalls : public server::JoinTransport {
 public:
  JoinCalls(FormingWorld* world, size_t machine, MemberLane* lane)
      : world_(world), machine_(machine), lane_(lane) {}

  void Ask(const std::string& url, const std::string& request, Done done) override;

 private:
  FormingWorld* const world_;
  const size_t machine_;
  MemberLane* const lane_;
};

struct LinksOptions {
  uint64_t cluster = 0;
  raft::NodeId id;
  std::function<bool(raft::NodeId id)> is_removed;
  std::function<void()> removed;  // a peer reports that this member was removed
  server::MemberLocator* locator = nullptr;
};

// A link opens only to the expected member of the same cluster. The handshake takes no time.
class Links : public LinksBase {
 public:
  Links(FormingWorld* world, size_t machine, MemberLane* lane, LinksOptions options);

  // Sets the addresses of each member. Other peers are dropped after an election timeout.
  void SetPeers(const server::UrlsByMember& urls);

  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override;
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;

 private:
  struct Peer {
    size_t machine = 0;
    bool unlisted = false;  // it has dialled this member, which does not know it yet
    std::optional<Instant> open_since = {};
    uint64_t run = 0;  // of the process at the other end of the open link
    Instant heard = {};
    Instant leaves = kNever;
    std::set<size_t> addresses = {};    // the machines to dial in turn
    std::optional<size_t> caller = {};  // the machine from which it last connected
  };

  void Tick();
  bool Responds(const Peer& peer) const;
  void Dial(raft::NodeId id, Peer& peer);
  bool Accept(raft::NodeId id, size_t from, const std::string& claim);
  void Close(raft::NodeId id, Peer& peer);
  // Returns null if no link to the peer can be opened now.
  const Peer* OpenLink(raft::NodeId id);

  FormingWorld* const world_;
  const size_t machine_;
  const LinksOptions options_;
  std::map<raft::NodeId, Peer> peers_;
};

}  // namespace conclave::sim::forming
