// Runs the rollout controller for one rollout that was handed over to the cluster. It campaigns
// beside the controllers of clients, and takes each step as the recorded user. On the leader's main
// event loop.
#pragma once

#include "base/co.h"
#include "conclave/kv.h"
#include "server/api/common/service.h"

namespace conclave::server {

// Runs the rollout of the record in `pair` until it ends or stops, and then deletes the record. A
// stopped rollout gets the reason in its stage. After a stop for lack of evidence, the record stays
// and failures still abandon the rollout. If the coroutine is destroyed, the next leader continues.
Co<void> RunClusterRollout(ApiContext context, KeyValue pair);

}  // namespace conclave::server
