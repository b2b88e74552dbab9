// The choices of the membership workload that can be tested on their own. The workload itself is
// made by MakeMembership (all_workloads.h). One thread.
#pragma once

#include <cstdint>
#include <vector>

#include "jepsen-style-tests/simulator/world/world.h"

namespace conclave::sim {

// Returns the ids of the members that were added as voters and are still learners in the
// configuration of `leader`. Leaves out members without a machine, because they never answer and
// the workload does not check that a member has caught up before it gives it a vote.
std::vector<uint64_t> MembersToGiveVotes(World& world, Member& leader);

}  // namespace conclave::sim
