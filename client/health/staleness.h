// Decides whether a member's own data may be out of date, for the warning on the console's screens.
// Pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "client/health/facts.h"

namespace conclave::health {

// Returns why the data of the observing member `own_id` may be stale, as a headline. Returns an
// empty string if the member follows a leader that answers.
std::string StalenessOf(const Cluster& cluster, uint64_t own_id);

}  // namespace conclave::health
