// The metrics of a node that is not a member yet, for server/membership/startup/waiting_node.
// On the registry's executor.
#pragma once

#include <functional>

#include "server/metrics/registry.h"

namespace conclave::server {

// Adds conclave_waiting_as_spare. Calls `is_spare` for each scrape.
inline void AddWaitingMetrics(MetricRegistry& registry, const std::function<bool()>& is_spare) {
  Gauge* const gauge = registry.AddGauge(
      "conclave_waiting_as_spare",
      "1 on a spare, and 0 on a node that waits for another reason. Members do not export it.");
  registry.BeforeRender([gauge, is_spare] { gauge->Set(is_spare() ? 1 : 0); });
}

}  // namespace conclave::server
