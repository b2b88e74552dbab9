// Tests your StateMachine in a deterministic simulation of conclave::raft, with crashes, power
// losses, partitions, snapshots and membership changes. It uses the calling thread, and no files or
// sockets. Link conclave::raft_testing, and see docs/guides/embedding-raft.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <type_traits>
#include "absl/status/status.h"
#include "conclave/raft.h"

#pragma GCC visibility push(default)
namespace conclave::raft {

template <typename Machine>
struct Simulation {
  // Returns a command. Take all choices from `random`, so that a seed repeats them.
  std::function<std::string(std::mt19937_64& random)> command = nullptr;
  // Describes the whole state, without using Save. Equal states must give equal strings, so sort
  // unordered containers. It runs after every command, so keep the state small.
  std::function<std::string(const Machine&)> digest = nullptr;
  // Returns a state machine in its initial state. Optional if Machine has a default constructor.
  std::function<std::unique_ptr<Machine>()> create = nullptr;
  // Each seed is one run of a cluster, with other commands and faults.
  uint64_t first_seed = 1;
  uint64_t seeds = 100;
};

// Implements Simulate.
absl::Status RunSimulation(const Simulation<StateMachine>& simulation);

// Runs the seeds until one fails, and then returns Internal with that seed and the first command
// that differs. Returns InvalidArgument if a function is missing, or if no command changed the
// digest. Takes at least a second, so that a clock read in Apply returns another time.
template <typename Machine>
absl::Status Simulate(const Simulation<Machine>& simulation) {
  Simulation<StateMachine> erased{.command = simulation.command,
                                  .first_seed = simulation.first_seed,
                                  .seeds = simulation.seeds};
  if (simulation.digest) {
    erased.digest = [&](const StateMachine& machine) {
      return simulation.digest(static_cast<const Machine&>(machine));
    };
  }
  if (simulation.create) {
    erased.create = [&] { return simulation.create(); };
  } else if constexpr (std::is_default_constructible_v<Machine>) {
    erased.create = [] { return std::make_unique<Machine>(); };
  }
  return RunSimulation(erased);
}

}  // namespace conclave::raft
#pragma GCC visibility pop
