// The seam of the network between members. The real one is raft/transport/tcp over TCP, the
// simulated one delays, loses, repeats and partitions by seed. Sending never blocks and never fails
// loudly: what cannot be sent is dropped and counted (rule R3 of raft/core/core.h), and the stage
// is told by `unreachable`.
#pragma once

#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/types.h"
#include "raft/core/message.h"

namespace conclave::raft {

class Transport {
 public:
  // What the transport tells its owner; both run on the owner's lane.
  struct Receiver {
    // Messages of one read, in the order they were sent by that peer. Only messages addressed to
    // this member by the peer they came from get here.
    absl::AnyInvocable<void(std::vector<Message>& messages)> received;
    // The connection to `peer` was lost or refused, or its queue overflowed.
    absl::AnyInvocable<void(NodeId peer)> unreachable;
  };

  virtual ~Transport() = default;

  virtual void SetReceiver(Receiver receiver) = 0;

  // Takes all of `messages`; those to one peer stay in order as long as its connection lasts. From
  // the owner's lane.
  virtual void Send(std::vector<Message> messages) = 0;

  // `peer` has said what no sound member can have said: the connection that it came on is ended,
  // and `why` is logged. From the owner's lane, also while it is being called.
  virtual void Refuse(NodeId peer, std::string_view why) = 0;
};

// Removes the sender's leader priority from `messages`, so that no leader hands over to it.
inline void WithholdPriority(std::vector<Message>& messages) {
  for (Message& message : messages) {
    if (auto* response = std::get_if<HeartbeatResponse>(&message.body)) response->priority = 0;
  }
}

}  // namespace conclave::raft
