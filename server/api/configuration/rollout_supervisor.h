// While this member leads, runs a controller (rollout_run.cc) for each rollout that was handed
// over to the cluster. On the main event loop.
//
// Without rollouts it has no watch, because one watch makes the store build events for all writes.
// Instead it looks for records in memory, at most ten times a second and only after writes.
#pragma once

#include <memory>

#include "base/co.h"
#include "conclave/kv.h"
#include "server/api/common/service.h"
#include "server/stages/node_observer.h"

namespace conclave::server {

// Returns the supervisor, which the caller adds to the node's observers. It must be destroyed
// before the objects in `context`.
std::unique_ptr<NodeObserver> MakeRolloutSupervisor(const ApiContext& context);

// ---- rollout_run.cc ----
// Runs the rollout controller for one rollout that was handed over to the cluster. It campaigns
// beside the controllers of clients, and takes each step as the recorded user. On the leader's main
// event loop.

// Runs the rollout of the record in `pair` until it ends or stops, and then deletes the record. A
// stopped rollout gets the reason in its stage. After a stop for lack of evidence, the record stays
// and failures still abandon the rollout. If the coroutine is destroyed, the next leader continues.
Co<void> RunClusterRollout(ApiContext context, KeyValue pair);

}  // namespace conclave::server
