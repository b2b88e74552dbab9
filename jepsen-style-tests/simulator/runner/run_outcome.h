// Turns what happened in a run of either kind into its result. The runs with faults and the
// healthy ones share it, so that their verdicts follow the same rules.
#pragma once

#include <functional>

#include "jepsen-style-tests/simulator/runner/run.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/history.h"

namespace conclave::sim {

// Calls `phases`. An exception from a client or a checker becomes a problem of `world`.
void RunPhases(World& world, const std::function<void()>& phases);

// Sets the verdict of `result` from the world's problems and `result.reports`, and its statistics.
void Conclude(World& world, Trace& trace, const History& history, RunResult& result);

}  // namespace conclave::sim
