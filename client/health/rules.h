// The checks that need only etcd's API, and their remedies. Members run them for `conclavectl
// doctor`, `conclavectl status` and the console. `status` runs them itself for servers that cannot.
// Pure functions.
#pragma once

#include <vector>

#include "client/health/check.h"
#include "client/health/facts.h"

namespace conclave::health {

// Returns the checks "quorum", "members", "tolerance", "alarms", "lag" and "quota". The check
// "alarms" has one finding for each alarm, in the same order.
std::vector<Check> CheckHealth(const Cluster& cluster);

}  // namespace conclave::health
