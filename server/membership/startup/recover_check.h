// Asks the other members before --recover takes effect, because a recovery stops them. On the main
// thread, before the member starts.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/config.h"
#include "server/membership/join_transport.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

// Returns the peer URLs on which the recovered cluster is founded. Fails if a working cluster with
// this data, or a later copy of it, has a member at one of them. Runs `loop` until all calls have
// ended.
absl::StatusOr<std::vector<std::string>> CheckRecovery(const ServerConfig& config,
                                                       const DataDir& data_dir,
                                                       const MemberStorage& storage,
                                                       JoinTransport& transport, EventLoop& loop);

}  // namespace conclave::server
