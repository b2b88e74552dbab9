// Steps that the directed tests of the forming world share. They report failures through
// GoogleTest.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/with_seeded_bug.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"

namespace conclave::sim::forming {

// Starts all machines, and runs until their connections count as healthy.
inline void Form(FormingWorld& world) {
  world.StartAll();
  ASSERT_TRUE(world.RunUntil([&] { return world.IsComplete(world.options().size); }))
      << world.LastLines();
  world.RunFor(Seconds(6));
}

inline void AwaitServing(FormingWorld& world, size_t index) {
  ASSERT_TRUE(world.RunUntil([&] { return world.machine(index).serving(); })) << world.LastLines();
  world.RunFor(Seconds(2));
}

// Starts a machine with --bootstrap-from, and with a --join that lists only itself.
inline void StartRestoreAlone(FormingWorld& world, size_t index,
                              const conclavepb::ClusterHistory& backup) {
  server::ServerConfig& config = world.machine(index).Configure();
  config.join = {PeerUrlOf(index)};
  config.bootstrap_member.clear();
  config.cluster_size = 1;
  world.machine(index).Restore(backup);
}

inline void RestoreAlone(FormingWorld& world, size_t index,
                         const conclavepb::ClusterHistory& backup) {
  StartRestoreAlone(world, index, backup);
  AwaitServing(world, index);
}

// Runs `faults` without the mutant and with it.
inline void ExpectMutantFound(SeededBug bug, const FormingOptions& options,
                              void (*faults)(FormingWorld& world), const std::string& anomaly) {
  for (const SeededBug seeded : {SeededBug::kNone, bug}) {
    const WithSeededBug with(seeded);
    FormingWorld world(options);
    faults(world);
    const std::vector<std::string> anomalies = world.Finish();
    if (seeded == bug) {
      EXPECT_THAT(anomalies, ::testing::Contains(::testing::StartsWith(anomaly)))
          << world.LastLines();
    } else {
      EXPECT_THAT(anomalies, ::testing::IsEmpty()) << world.LastLines();
    }
  }
}

}  // namespace conclave::sim::forming
