// Who a member without data is: by the flags alone if it starts a cluster with others, by what a
// running cluster says if it joins one. Asks the members of --initial-cluster in both cases, since
// even a new member may have run before (its data is gone then). Called by main before anything of
// the member is there.
#pragma once

#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "base/net/transport_security.h"
#include "base/time.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"

namespace conclave::server {

struct JoinOptions {
  uint64_t seed = 0;  // of the pauses between attempts to connect
  // Looked at after each turn of the loop, whose tasks may change it: true gives up.
  std::function<bool()> stop_wanted = [] { return false; };
  // A member of a cluster that starts finds the others not there yet, most of the time; one that
  // joins needs an answer, and may have to wait for a leader or for its own addition.
  Duration patience_of_new = Seconds(3);
  Duration patience_of_joining = Seconds(10);
  Duration ask_again = Seconds(1);
  TransportSecurity* security = nullptr;  // for members at https URLs
};

// Turns `loop`, for as long as patience says; nothing else may be on it. `config` is completed and
// checked (CheckInitialCluster). Errors are one line that names the flag; Cancelled if it gave up.
absl::StatusOr<Identity> IdentityOfNewMember(const ServerConfig& config, EventLoop* loop,
                                             const JoinOptions& options);

// Of a member that was started as one of a new cluster and has never heard of a leader: who it is
// in the cluster that runs at --initial-cluster. That is `made_as` if it is a member of that one,
// or if nobody there can tell. Errors say how to join another one, or why it cannot.
absl::StatusOr<Identity> IdentityOfMisledMember(const ServerConfig& config, const Identity& made_as,
                                                EventLoop* loop, const JoinOptions& options);

}  // namespace conclave::server
