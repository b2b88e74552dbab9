// Keeps a client's endpoints up to date with the cluster's member list, so that the client still
// works after all the given members have been replaced. Lane only.
#pragma once

#include <string>
#include <vector>

#include "client/proto/rpc.pb.h"
#include "raft/base/co.h"

namespace conclave::core {

class Core;

// Returns the voters' endpoints, except those that are less safe than the `given` ones:
// - A local address, unless one was given.
// - An endpoint without TLS, if all given network endpoints have TLS.
// - A remote endpoint without TLS, if the client has credentials and was given no such endpoint. A
//   local endpoint may be an encrypted tunnel.
std::vector<std::string> EndpointsOf(const wire::MemberListResponse& members,
                                     const std::vector<std::string>& given,
                                     bool has_credentials = false);

// Keeps the client connected, and reads the member list on each new connection and periodically.
Co<void> FollowMembers(Core& core);

}  // namespace conclave::core
