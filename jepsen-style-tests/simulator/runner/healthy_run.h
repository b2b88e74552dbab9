// A run in which nothing is broken. The members have the server's defaults, and go through
// episodes of slow disks, narrow and long links, bursts, slow clients and quick restarts. The run
// fails on any election, exit, alarm, expired lease or closed watch. It ends with one real fault,
// which a safeguard must then handle once (docs/internals/simulation.md).
#pragma once

#include <cstdint>

#include "jepsen-style-tests/simulator/runner/run.h"

namespace conclave::sim {

// The name in RunOptions::workloads that selects this kind of run.
inline constexpr char kHealthyWorkload[] = "healthy";

bool AsksForHealthyRun(const RunOptions& options);
// Only RunSeed may call this.
RunResult RunHealthyCluster(uint64_t seed, const RunOptions& options);

}  // namespace conclave::sim
