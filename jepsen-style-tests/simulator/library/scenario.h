// The faults of one seed. Random faults that overlap alternate with longer ones, each of which
// tests one promise of the library. After each, the cluster is repaired and its members must agree.
#pragma once

#include "jepsen-style-tests/simulator/library/world.h"

namespace conclave::sim::library {

// Creates a cluster in `world`, and runs it. Throws Aborted after a failure.
void RunScenario(World& world, const Checker& checker);

}  // namespace conclave::sim::library
