// /livez and /readyz, by which Kubernetes decides whether a member is started anew and whether it
// gets requests (etcd-v3-wire.md section 8.2). Each check also has a path of its own. On the raft
// lane.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "raft/transport/peer_calls.h"
#include "server/api/common/service.h"
#include "server/http2/http_route.h"
#include "server/stages/node.h"

namespace conclave::server {

// Told of every check that was made: "readyz", "non_learner" and whether it passed.
using ProbeObserver =
    std::function<void(std::string_view type, std::string_view name, bool passed)>;

// The routes, for ServerContext. `peers` and what `context` points to must outlive them.
std::vector<HttpRoute> ProbeRoutes(const ApiContext& context, PeerCalls* peers,
                                   ProbeObserver observer);

// Returns the route /readyz/zookeeper, which reports `check_serving`. It is no part of /readyz,
// because a member that serves no ZooKeeper client can still serve etcd's.
HttpRoute ZooKeeperProbeRoute(const ApiContext& context, const ProbeObserver& observer,
                              std::function<absl::Status()> check_serving);

// ---- voter_links.cc ----
// Checks that a member and every live voter are connected in both directions. A restarted member
// can serve through the leader while another voter still rejects its new address. Stopping the
// leader would then cost the quorum. On the main event loop.

// Calls `done` within a second: with OK, or with Unavailable and the ID of a voter that does not
// accept this member. A voter is live if it responds, or if one that responds is connected to it.
// The check also fails unless a quorum responds, because silence alone proves nothing.
void CheckVoterLinks(Node& node, PeerCalls& peers, std::function<void(const absl::Status&)> done);

}  // namespace conclave::server
