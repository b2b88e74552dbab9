// Implements conclave::raft::Simulate: runs the seeds, and reports the first failure.
#include <fmt/format.h>
#include <chrono>
#include <deque>
#include <exception>
#include <mutex>
#include <thread>
#include "absl/cleanup/cleanup.h"
#include "base/check.h"
#include "conclave/raft_testing.h"
#include "jepsen-style-tests/simulator/library/long_history.h"
#include "jepsen-style-tests/simulator/library/scenario.h"

namespace conclave::raft {

namespace {

using sim::library::Checker;
using WallClock = std::chrono::steady_clock;

// A seed that has passed. It is replayed when even a clock that counts seconds has moved.
struct Passed {
  std::unique_ptr<Checker> checker;
  uint64_t seed = 0;
  WallClock::time_point replay_at = WallClock::now() + std::chrono::seconds(1);
};

absl::Status Report(const std::string& failure, uint64_t seed) {
  if (failure.empty()) return absl::OkStatus();
  return absl::InternalError(
      fmt::format("seed {0}: {1}\nTo repeat it, set .first_seed = {0}, .seeds = 1", seed, failure));
}

absl::Status RunSeed(Checker& checker, uint64_t seed, bool save_each_state) {
  sim::library::World world(&checker, seed);
  try {
    RunScenario(world, checker);
    if (save_each_state) checker.CheckSnapshots();
    checker.CheckRestore(checker.applied() / 2, checker.applied());
  } catch (const sim::library::Aborted&) {  // the checker has the failure
  } catch (const sim::ProcessEnded& end) {
    checker.Fail(end.what);
  } catch (const std::exception& thrown) {
    checker.Fail(fmt::format("exception: {}", thrown.what()));
  } catch (...) {
    checker.Fail("an exception that is no std::exception");
  }
  return Report(checker.failure(), seed);
}

}  // namespace

absl::Status RunSimulation(const Simulation<StateMachine>& simulation) {
  if (!simulation.command || !simulation.digest || !simulation.create || simulation.seeds == 0 ||
      simulation.create() == nullptr) {
    return absl::InvalidArgumentError(
        "a simulation needs `command`, `digest`, at least one seed, and either a default "
        "constructor or a `create` that returns a state machine");
  }
  static std::mutex mutex;  // the handler belongs to the whole process
  const std::lock_guard lock(mutex);
  SetSimulatedEnd(&sim::ThrowProcessEnded);
  const absl::Cleanup reset = [] { SetSimulatedEnd(nullptr); };

  std::deque<Passed> passed;
  bool changed = false;
  for (uint64_t i = 0; i < simulation.seeds; ++i) {
    const uint64_t seed = simulation.first_seed + i;
    auto checker = std::make_unique<Checker>(simulation, seed);
    if (absl::Status status = RunSeed(*checker, seed, i % 10 == 0); !status.ok()) return status;
    changed = changed || checker->DigestHasChanged();
    passed.push_back({std::move(checker), seed});
    if (i + 1 == simulation.seeds) std::this_thread::sleep_until(passed.back().replay_at);
    for (; !passed.empty() && passed.front().replay_at <= WallClock::now(); passed.pop_front()) {
      Checker& due = *passed.front().checker;
      due.Replay();
      if (!due.failure().empty()) return Report(due.failure(), passed.front().seed);
    }
  }
  if (!changed)
    return absl::InvalidArgumentError("no command changed the digest, so nothing was tested");
  if (simulation.long_history == 0) return absl::OkStatus();
  const absl::StatusOr<std::string> failure =
      sim::library::RunLongHistory(simulation, simulation.first_seed);
  return failure.ok() ? Report(*failure, simulation.first_seed) : failure.status();
}

}  // namespace conclave::raft
