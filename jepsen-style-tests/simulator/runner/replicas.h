// The read replicas of a run: adds them before the workloads start, and checks in a healthy cluster
// that a replica's full disk stops no writes. Runs on the world's scheduler.
#pragma once

#include <cstddef>

#include "base/co.h"
#include "jepsen-style-tests/simulator/runner/nemesis.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

// Adds `count` replicas with the autopilot's command, and starts a machine for each.
Co<void> AddReplicas(World& world, Session& session, size_t count);

// Fills the disk of a replica, writes through the voters, and frees the disk. Ends when the replica
// serves again. Reports "space: replica alarm" if a NOSPACE alarm names the replica.
Co<void> FillReplicaDisk(World& world, Nemesis& nemesis, Session& session, size_t position);

}  // namespace conclave::sim
