// While this member leads, runs a controller (rollout_run.h) for each rollout that was handed over
// to the cluster. On the main event loop.
//
// Without rollouts it has no watch, because one watch makes the store build events for all writes.
// Instead it looks for records in memory, at most ten times a second and only after writes.
#pragma once

#include <memory>

#include "server/api/common/service.h"
#include "server/stages/node_observer.h"

namespace conclave::server {

// Returns the supervisor, which the caller adds to the node's observers. It must be destroyed
// before the objects in `context`.
std::unique_ptr<NodeObserver> MakeRolloutSupervisor(const ApiContext& context);

}  // namespace conclave::server
