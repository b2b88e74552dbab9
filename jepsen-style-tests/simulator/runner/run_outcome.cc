#include "jepsen-style-tests/simulator/runner/run_outcome.h"

#include <fmt/format.h>

#include <exception>
#include <string>

namespace conclave::sim {
namespace {

// FAIL outweighs the other verdicts. Among equal ones, the first names the run's failure.
void AddFailure(RunResult& result, checker::Verdict verdict, const std::string& by,
                const std::string& explanation) {
  const bool worse = result.verdict == checker::Verdict::kPass ||
                     (verdict == checker::Verdict::kFail && result.verdict != verdict);
  if (worse) {
    result.verdict = verdict;
    result.failed_by = by;
  }
  result.explanation += explanation + "\n";
}

}  // namespace

void RunPhases(World& world, const std::function<void()>& phases) {
  try {
    phases();
  } catch (const ProcessEnded& end) {
    world.Report(fmt::format("check: outside of members: {}", end.what));
  } catch (const std::exception& thrown) {
    world.Report(fmt::format("check: outside of members: {}", thrown.what()));
  }
}

void Conclude(World& world, Trace& trace, const History& history, RunResult& result) {
  for (const std::string& problem : world.Problems()) {
    // A problem has the form "checker: rule: what happened".
    const std::string by = problem.substr(0, problem.find(':', problem.find(':') + 1));
    AddFailure(result, checker::Verdict::kFail, by, problem);
  }
  for (const checker::Report& report : result.reports) {
    if (report.verdict == checker::Verdict::kPass) continue;
    AddFailure(result, report.verdict, fmt::format("{}: {}", report.checker, report.anomaly),
               fmt::format("{} {} {}\n{}", checker::ToString(report.verdict), report.checker,
                           report.anomaly, report.explanation));
  }
  for (size_t i = 0; i < world.size(); ++i) trace.Mix(world.member(i).disk().trace());
  trace.Mix(static_cast<uint64_t>(result.verdict));
  result.trace_hash = trace.hash();
  result.last_lines = {trace.last_lines().begin(), trace.last_lines().end()};
  result.simulated_s = ToSeconds(world.scheduler().Now() - Instant{Seconds(1)});
  result.events = world.scheduler().events_run();
  result.operations = history.kv().size();
}

}  // namespace conclave::sim
