// Reads the state of the configurations' rollouts for a diagnosis. It uses this member's store, so
// it needs no quorum. The main event loop only takes a view, and a read executor does the rest.
#pragma once

#include <functional>

#include "server/api/common/service.h"
#include "server/diagnosis/facts.h"

namespace conclave::server {

// Calls `done` once, within `timeout`, and at once if there is no rollout. After an error or the
// timeout the result is incomplete. It notes which rollouts the caller of `call` may read.
void ReadStagedRollouts(const ApiContext& context, const CallRef& call, Duration timeout,
                        std::function<void(diagnosis::Rollouts)> done);

}  // namespace conclave::server
