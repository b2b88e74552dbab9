// Seeded random runs of the forming world. The seed chooses the machines and their flags, and a
// sequence of faults and operator commands that starts before the cluster forms.
#pragma once

#include <cstdint>

#include "jepsen-style-tests/simulator/forming/forming_world.h"

namespace conclave::sim::forming {

// Returns the options of the seed's world.
FormingOptions RandomOptions(uint64_t seed);

// Starts the machines and injects faults for a while. The caller then calls Finish.
void RunRandomFaults(FormingWorld& world);

}  // namespace conclave::sim::forming
