// Keeps a client's endpoints up to date with the cluster's member list, so that the client still
// works after all the given members have been replaced. Lane only, unless stated otherwise.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/co.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::core {

class Core;

// Receives the first member list and each different one, on the lane.
using MembersChanged = std::function<void(const wire::MemberListResponse&)>;

struct FollowOptions {
  bool checked = false;  // see FollowCheckedMembers
  MembersChanged changed = nullptr;
};

// Returns the voters' endpoints, except those that are less safe than the `given` ones:
// - A local address, unless one was given.
// - An endpoint without TLS, if all given network endpoints have TLS.
// - A remote endpoint without TLS, if the client has credentials and was given no such endpoint. A
//   local endpoint may be an encrypted tunnel.
std::vector<std::string> EndpointsOf(const wire::MemberListResponse& members,
                                     const std::vector<std::string>& given,
                                     bool has_credentials = false);

// Keeps the client connected, and reads the member list on each new connection and periodically.
Co<void> FollowMembers(Core& core, FollowOptions options);

// Works as Client::FollowMembers, for programs whose users have not asked for it. Their endpoints
// may be proxies or tunnels, so it checks each address (member_check.h). Any thread.
void FollowCheckedMembers(const Client& client, MembersChanged changed = nullptr);
// Passes on the list that another client has read, unless this one has read its own. Any thread.
void SuggestMembers(const Client& client, wire::MemberListResponse members);

}  // namespace conclave::core
