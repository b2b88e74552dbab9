// Reads the configurations' rollouts and failed instances for a diagnosis and for the metrics. It
// uses this member's store, so it needs no quorum. The main event loop only takes a view, and a
// read executor does the rest.
#pragma once

#include <functional>
#include <memory>

#include "server/api/common/service.h"
#include "server/diagnosis/facts.h"
#include "server/metrics/rollout_metrics.h"

namespace conclave::server {

// Calls `done` once, within `timeout`, and at once if there is nothing to read. After an error or
// the timeout the result is incomplete. It notes which parts the caller of `call` may read.
void ReadStagedRollouts(const ApiContext& context, const CallRef& call, Duration timeout,
                        std::function<void(diagnosis::Rollouts)> done);

// Returns counts that are updated every few seconds, so a scrape neither waits for a disk nor
// causes a read. The caller must release them before it destroys `node`.
std::shared_ptr<const RolloutCounts> KeepCountingRollouts(Node& node);

}  // namespace conclave::server
