// Decides from the other members' responses whether a process may act as the member whose data it
// has (docs/operations/membership.md, "Moved and copied machines"). Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "raft/core/configuration.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

// Returns true if the lists have a URL in common, whatever its scheme.
template <typename Left, typename Right>
bool ShareAddress(const Left& left, const Right& right) {
  for (const std::string& one : left) {
    for (const std::string& other : right) {
      if (one.substr(one.find(':') + 1) == other.substr(other.find(':') + 1)) return true;
    }
  }
  return false;
}

// Returns true if the response shows another process that runs as the member of `own`.
bool ShowsDuplicate(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response);

// Returns true if the responder knows more than the log of `own`, and lists that member elsewhere.
bool ShowsMovedAway(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response);

// Returns true if the responder is up to date, and lists the member of `own` at its address.
bool ConfirmsAddress(const peerpb::JoinRequest& own, const peerpb::JoinResponse& response);

// Returns true if a member may start at a new address. It must have kept its name, and all voters
// that responded must accept the address. With this member they must be a quorum.
bool MayMove(const peerpb::JoinRequest& own, const raft::Configuration& configuration,
             const std::vector<peerpb::JoinResponse>& responses);

// Returns why the process that sent `request` waits, and the commands that decide.
std::string ReasonToWait(const peerpb::JoinRequest& request);

}  // namespace conclave::server
