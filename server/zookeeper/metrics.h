// The metrics of the ZooKeeper listener. A member without the listener has none of them.
// Used on the executor of the registry.
#pragma once

#include <functional>

#include "server/metrics/registry.h"
#include "server/zookeeper/stats.h"

namespace conclave::server::zookeeper {

// Calls `read` at each scrape.
void AddMetrics(MetricRegistry& registry, std::function<Reading()> read);

}  // namespace conclave::server::zookeeper
