// The check "rollouts", which finds rollouts that do not advance, and instances that fail with
// their configuration. Pure functions.
#include <fmt/format.h>

#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>

#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

// docs/reference/diagnostics.md lists these limits.
constexpr int64_t kControllerStartSeconds = 10;
constexpr int64_t kOverdueSeconds = 60;
constexpr int64_t kRolloutFindingsMax = 20;

// Leaves out the instances' reasons, because they may quote values.
void AddFailedInstances(const Rollouts& rollouts, Check& check) {
  constexpr char kRemedy[] =
      "`conclavectl config status NAME` shows the instances and their reasons to a user who may "
      "read the configuration. Fix the instances, or publish a version that they accept.";
  int64_t named = 0;
  for (const FailedInstances& failed : rollouts.failures) {
    if (!failed.is_readable || named == kRolloutFindingsMax) continue;
    ++named;
    if (failed.failing + failed.rejected > 0) {
      AddFinding(check, health::kNotice, "",
                 fmt::format("Instances of {} report failures: {} failing, {} rejected.",
                             failed.name, failed.failing, failed.rejected),
                 kRemedy);
    }
    if (failed.troubled > 0) {
      AddFinding(check, health::kNotice, "",
                 fmt::format("{} of {} cannot write the cache or read the configuration.",
                             Counted(failed.troubled, "instance"), failed.name),
                 "`conclavectl config status NAME` shows the instances and their errors. Repair "
                 "the cache folder, or restore the permissions with `conclavectl config grant`.");
    }
  }
  if (const int64_t unnamed = std::ssize(rollouts.failures) - named; unnamed > 0) {
    AddFinding(check, health::kNotice, "",
               fmt::format("Instances of {} report failures.",
                           Counted(unnamed, named == 0 ? "configuration" : "more configuration")),
               kRemedy);
  }
}

}  // namespace

std::string StallOf(const RolloutFacts& rollout, int64_t now_seconds) {
  if (!rollout.stopped.empty()) {
    return fmt::format("has stopped at {} %: {}", rollout.percent, rollout.stopped);
  }
  const int64_t age = now_seconds - rollout.published_seconds;
  if (rollout.has_controller) {
    if (rollout.is_baking || age <= rollout.bake_seconds + kOverdueSeconds) return "";
    return fmt::format("is overdue at {} %, and its stage lacks evidence from instances",
                       rollout.percent);
  }
  // The publisher's clock may be ahead.
  if (std::abs(age) <= kControllerStartSeconds) return "";
  return fmt::format("is paused at {} %, because no rollout controller is running",
                     rollout.percent);
}

Check RolloutCheck(const ClusterFacts& facts) {
  const Rollouts& rollouts = facts.rollouts;
  if (rollouts.found.empty() && rollouts.failures.empty() && rollouts.is_complete) {
    return Skipped("rollouts", "No configuration is being rolled out.");
  }
  Check check = Passed(
      "rollouts", fmt::format("{} in progress.", Counted(std::ssize(rollouts.found), "rollout")));
  int64_t unnamed = 0;
  for (const RolloutFacts& rollout : rollouts.found) {
    const std::string stall = StallOf(rollout, facts.now_seconds);
    if (stall.empty()) continue;
    if (!rollout.is_readable || std::ssize(check.findings) == kRolloutFindingsMax) {
      ++unnamed;
      continue;
    }
    AddFinding(
        check, health::kNotice, "",
        fmt::format("The rollout of version {} of {} {}.", rollout.version, rollout.name, stall),
        "Instances in the stage keep the new version. Find the cause with `conclavectl config "
        "status NAME`, and fix it. Then run `conclavectl config resume NAME`, or abandon the "
        "rollout with `conclavectl config rollback NAME`.");
  }
  if (unnamed > 0) {
    AddFinding(check, health::kNotice, "",
               fmt::format("{} {} not advance.",
                           Counted(unnamed, check.findings.empty() ? "rollout" : "more rollout"),
                           unnamed == 1 ? "does" : "do"),
               "Run `conclavectl config list` and `conclavectl config status NAME` as a user who "
               "may read the configurations.");
  }
  AddFailedInstances(rollouts, check);
  if (!rollouts.is_complete) {
    if (check.findings.empty()) check.result = health::Result::kUnknown;
    check.summary = fmt::format("{} could not read all rollouts and reports.", facts.own_name);
  }
  return check;
}

}  // namespace conclave::server::diagnosis
