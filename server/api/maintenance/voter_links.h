// Checks that a member and every live voter are connected in both directions. A restarted member
// can serve through the leader while another voter still rejects its new address. Stopping the
// leader would then cost the quorum. On the main event loop.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "raft/transport/peer_calls.h"
#include "server/stages/node.h"

namespace conclave::server {

// Calls `done` within a second: with OK, or with Unavailable and the ID of a voter that does not
// accept this member. A voter is live if it responds, or if one that responds is connected to it.
// The check also fails unless a quorum responds, because silence alone proves nothing.
void CheckVoterLinks(Node& node, PeerCalls& peers, std::function<void(const absl::Status&)> done);

}  // namespace conclave::server
