// One process's end of the simulated network in the forming world: a model of SocketJoinTransport
// for a node without data, and one of PeerNetwork for a member. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "raft/transport/transport.h"
#include "server/forming/joiner.h"
#include "server/peer/peer_calls.h"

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
};

// A link opens only to the expected member of the same cluster. The handshake takes no time.
class Links : public raft::Transport, public server::PeerCalls {
 public:
  Links(FormingWorld* world, size_t machine, MemberLane* lane, LinksOptions options);

  // Sets the machine of each member. Other peers are dropped after an election timeout.
  void SetPeers(const std::map<raft::NodeId, size_t>& machines);
  // Passes a request to the handler of its method.
  void OnCall(server::PeerMethod method, const std::string& request, Answer answer);

  void SetReceiver(Receiver receiver) override { receiver_ = std::move(receiver); }
  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override;
  void SetHandler(server::PeerMethod method, Handler handler) override {
    handlers_[method] = std::move(handler);
  }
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
  };
  struct Call {
    raft::NodeId peer;
    Answer answer;
  };

  void Tick();
  bool Responds(const Peer& peer) const;
  void Dial(raft::NodeId id, Peer& peer);
  void Close(raft::NodeId id, Peer& peer);
  // Returns null if no link to the peer can be opened now.
  const Peer* OpenLink(raft::NodeId id);
  void FinishCall(uint64_t call, absl::StatusOr<std::string> response);

  FormingWorld* const world_;
  const size_t machine_;
  MemberLane* const lane_;
  const LinksOptions options_;
  Receiver receiver_;
  std::map<server::PeerMethod, Handler> handlers_;
  std::map<raft::NodeId, Peer> peers_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
};

}  // namespace conclave::sim::forming
