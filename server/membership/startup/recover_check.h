// Asks the other members before --recover takes effect, because a recovery stops them. On the main
// thread, before the member starts.
#pragma once

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/config.h"
#include "server/membership/join_transport.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

// Returns true if the recovered cluster replaces the old one, and false if this node is a copy of a
// cluster that works elsewhere. Fails if --join leads to a working cluster with this data, or if
// such a cluster has a member at this node's address. Runs `loop` until all calls have ended.
absl::StatusOr<bool> CheckRecovery(const ServerConfig& config, const DataDir& data_dir,
                                   const MemberStorage& storage, JoinTransport& transport,
                                   EventLoop& loop);

}  // namespace conclave::server
