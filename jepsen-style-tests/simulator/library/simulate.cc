// Implements conclave::raft::Simulate: runs the seeds, and reports the first failure.
#include <fmt/format.h>
#include <chrono>
#include <exception>
#include <mutex>
#include <thread>
#include "absl/cleanup/cleanup.h"
#include "base/check.h"
#include "conclave/raft_testing.h"
#include "jepsen-style-tests/simulator/library/scenario.h"

namespace conclave::raft {

namespace {

using sim::library::Checker;

constexpr size_t kEventsShown = 12;

absl::Status Report(const Checker& checker, uint64_t seed,
                    const std::deque<std::string>& events = {}) {
  if (checker.failure().empty()) return absl::OkStatus();
  std::string report = fmt::format("seed {0}: {1}\nTo repeat it, set .first_seed = {0}, .seeds = 1",
                                   seed, checker.failure());
  if (!events.empty()) report += "\nLast events:";
  for (size_t i = events.size() - std::min(events.size(), kEventsShown); i < events.size(); ++i)
    report += "\n  " + events[i];
  return absl::InternalError(report);
}

absl::Status RunSeed(Checker& checker, uint64_t seed) {
  sim::library::World world(&checker, seed);
  try {
    RunScenario(world, checker);
  } catch (const sim::library::Aborted&) {  // the checker has the failure
  } catch (const sim::ProcessEnded& end) {
    checker.Fail(end.what);
  } catch (const std::exception& thrown) {
    checker.Fail(fmt::format("exception: {}", thrown.what()));
  }
  return Report(checker, seed, world.trace().last_lines());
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

  Checker first(simulation, simulation.first_seed);
  if (absl::Status status = RunSeed(first, simulation.first_seed); !status.ok()) return status;
  const auto replay_at = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  bool changed = first.DigestHasChanged();
  for (uint64_t i = 1; i < simulation.seeds; ++i) {
    Checker checker(simulation, simulation.first_seed + i);
    if (absl::Status status = RunSeed(checker, simulation.first_seed + i); !status.ok())
      return status;
    changed = changed || checker.DigestHasChanged();
  }
  if (!changed)
    return absl::InvalidArgumentError("no command changed the digest, so nothing was tested");
  std::this_thread::sleep_until(replay_at);
  first.Replay();
  return Report(first, simulation.first_seed);
}

}  // namespace conclave::raft
