// Tests your StateMachine in a deterministic simulation of conclave::raft, with crashes, power
// losses, partitions, snapshots and membership changes, and then in one long history without a
// cluster. It uses the calling thread, and no files or sockets. Link conclave::raft_testing, and
// see docs/guides/embedding-raft.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <type_traits>
#include "conclave/abseil_check.h"  // before Abseil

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
  // To test an upgrade, alternate between the state machines of two releases.
  std::function<std::unique_ptr<Machine>()> create = nullptr;
  // Each seed is one run of a cluster, with other commands and faults.
  uint64_t first_seed = 1;
  uint64_t seeds = 100;

  // The number of commands in the long history, for flaws that need a grown state. It ends earlier
  // if its commands, results and state reach 128 MiB. 0 turns it off, and the three functions below
  // then do not run.
  uint64_t long_history = 20'000;
  // Runs one of the queries that you pass to Node::Read, and returns its answer. Take all choices
  // from `random`. Members with the same state must give the same answer.
  std::function<std::string(Machine&, std::mt19937_64& random)> query = nullptr;
  // Do to the state machine what your callbacks in Options do. Its member has the ID 1. Neither
  // these nor a query may change the digest, or the outcome of a later command.
  std::function<void(Machine&, uint64_t leader, uint64_t term)> on_leader_change = nullptr;
  std::function<void(Machine&, uint64_t term)> on_leader_ready = nullptr;
};

// Implements Simulate.
absl::Status RunSimulation(const Simulation<StateMachine>& simulation);

// Runs the seeds and the long history. At the first failure, returns Internal with the seed, the
// likely cause and the command or state that differs. Returns InvalidArgument if a function is
// missing, if no command changed the digest, or if every query threw. Takes at least a second, so
// that a clock read in Apply returns another time.
template <typename Machine>
absl::Status Simulate(const Simulation<Machine>& simulation) {
  Simulation<StateMachine> erased{.command = simulation.command,
                                  .first_seed = simulation.first_seed,
                                  .seeds = simulation.seeds,
                                  .long_history = simulation.long_history};
  if (simulation.digest) {
    erased.digest = [&](const StateMachine& machine) {
      return simulation.digest(static_cast<const Machine&>(machine));
    };
  }
  const auto erase = [](auto& target, const auto& function) {
    if (!function) return;
    target = [&function](StateMachine& machine, auto&&... arguments) {
      return function(static_cast<Machine&>(machine), arguments...);
    };
  };
  erase(erased.query, simulation.query);
  erase(erased.on_leader_change, simulation.on_leader_change);
  erase(erased.on_leader_ready, simulation.on_leader_ready);
  if (simulation.create) {
    erased.create = [&] { return simulation.create(); };
  } else if constexpr (std::is_default_constructible_v<Machine>) {
    erased.create = [] { return std::make_unique<Machine>(); };
  }
  return RunSimulation(erased);
}

}  // namespace conclave::raft
#pragma GCC visibility pop
