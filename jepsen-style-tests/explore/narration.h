// Tells a way through a world as a golden trace (raft/core/testing/golden_trace.h): the commands
// that make the same happen to a TestCluster, which has checks of its own, and all that comes of
// them.
#pragma once

#include <string>
#include <vector>

#include "jepsen-style-tests/explore/state_space.h"

namespace conclave::explore {

// A line for each command and each outcome. The last one begins with "PROBLEM" if the cluster finds
// something wrong as well.
std::vector<std::string> Narrate(const StateSpace& space, const std::vector<Way>& ways);

}  // namespace conclave::explore
