// Calls a node by its address, whether or not it is a member. The server implements this with
// sockets (server/membership/startup/socket_join_transport.h), and the simulator with its own
// network.
#pragma once

#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace conclave::server {

class JoinTransport {
 public:
  struct Reply {
    std::string address;
    absl::StatusOr<std::string> response;  // a peerpb.JoinResponse
  };
  using Done = absl::AnyInvocable<void(std::vector<Reply> replies)>;

  virtual ~JoinTransport() = default;

  // Resolves `url`, and calls PeerMethod::kJoin at each of its addresses. Calls `done` once, from a
  // later task, with a reply for each address, or with one error if the name has no address.
  virtual void Ask(const std::string& url, const std::string& request, Done done) = 0;
};

}  // namespace conclave::server
