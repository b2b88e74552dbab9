// The part of PeerNetwork that all simulated worlds model in the same way: the receiver of Raft
// messages, the handlers of calls, and the calls that await a response. A subclass decides which
// peers are connected, and carries the messages. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "raft/transport/error_values.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"

namespace conclave::sim {

class LinksBase : public raft::Transport, public server::PeerCalls {
 public:
  void SetReceiver(Receiver receiver) override { receiver_ = std::move(receiver); }
  void SetHandler(server::PeerMethod method, Handler handler) override {
    handlers_[method] = std::move(handler);
  }

  // Passes a request to the handler of its method, or responds with Unimplemented.
  void OnCall(server::PeerMethod method, const std::string& request, Answer answer);

 protected:
  // `lane` must run no task after this object is destroyed.
  LinksBase(MemberLane* lane, raft::ErrorValues errors) : lane_(lane), errors_(std::move(errors)) {}

  // Returns the number of a new pending call. The call times out after `timeout`, or fails with
  // peer_unreachable in a task of its own if the peer is not connected.
  uint64_t StartCall(raft::NodeId peer, bool connected, Duration timeout, Answer answer);
  // Completes the call, unless it is already complete.
  void FinishCall(uint64_t call, absl::StatusOr<std::string> response);
  // Fails the pending calls to `peer` with peer_unreachable.
  void FailCalls(raft::NodeId peer);

  // Passes a message to the receiver.
  void PassToReceiver(raft::Message message);
  // Notifies the receiver that the link to `peer` is lost.
  void ReportUnreachable(raft::NodeId peer);
  // Rejects the proposals of a message that cannot be sent, as PeerNetwork::OnNotSent does.
  void RejectProposals(const raft::Message& message);

  MemberLane* const lane_;

 private:
  struct Call {
    raft::NodeId peer;
    Answer answer;
  };

  const raft::ErrorValues errors_;
  Receiver receiver_;
  std::map<server::PeerMethod, Handler> handlers_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
};

}  // namespace conclave::sim
