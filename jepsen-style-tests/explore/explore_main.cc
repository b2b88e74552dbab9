// conclave-explore: every order of events of the Raft core in a small world (raft-core.md).
//
//   conclave-explore --world basic            walks the world to its end
//   conclave-explore --bug vote-for-stale-log the same with a seeded bug
//   conclave-explore --bugs                   which seeded bugs are found in which world
//
// Exit status: 0 if the whole world was walked and nothing is wrong, 1 if something is, 2 for a
// usage error, 3 if the search stopped before the end.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/seeded_bug_table.h"
#include "client/ctl/help/option_help.h"
#include "jepsen-style-tests/explore/ended_member.h"
#include "jepsen-style-tests/explore/narration.h"
#include "jepsen-style-tests/explore/search.h"

namespace conclave::explore {
namespace {

constexpr int kWrong = 1;
constexpr int kUsage = 2;
constexpr int kUnknown = 3;
// With --bugs, of each world: then it ends within half an hour.
constexpr uint64_t kStatesWithBug = 1'500'000;

// The bugs of the Raft core. Those of clocks, of lost entries and of what only slows a cluster down
// cannot show in a world without them.
constexpr SeededBug kBugs[] = {
    SeededBug::kVoteBeforeSync,
    SeededBug::kCampaignBeforeSync,
    SeededBug::kVoteClearedOnStepDown,
    SeededBug::kVoteForStaleLog,
    SeededBug::kOldTermCommitted,
    SeededBug::kMatchingSuffixTruncated,
    SeededBug::kConflictKept,
    SeededBug::kCommitNotClamped,
    SeededBug::kAckBeforeSync,
    SeededBug::kAckedBeyondRequest,
    SeededBug::kDurableKeptOnTruncation,
    SeededBug::kDurableBehindRewrite,
    SeededBug::kLeaderCountsUnsynced,
    SeededBug::kMatchOnSend,
    SeededBug::kApplyBeforeDurable,
    SeededBug::kReadWithoutRound,
    SeededBug::kReadBeforeOwnTermCommit,
    SeededBug::kChangeBeforeOwnTermCommit,
    SeededBug::kSecondChangeEarly,
    SeededBug::kMatchingLogDropped,
    SeededBug::kEchoConfirmsLaterRounds,
    SeededBug::kRequestConfirmsOtherReads,
    SeededBug::kLearnerRequestConfirms,
    SeededBug::kRequestConfirmsMinority,
    SeededBug::kRequestIgnoresOldVoters,
    SeededBug::kRequestBeforeOwnTermCommit,
};

struct Arguments {
  std::string world = "basic";
  std::string bug;
  bool bugs = false;
  SearchLimits limits;
};

int Explore(const World& world, const SearchLimits& limits) {
  fmt::print("world {}: {}\n", world.name, world.about);
  StateSpace space(world);
  const SearchResult result = Search(space, limits, [](const Progress& progress) {
    fmt::print(stderr, "{} states, {} waiting, {} MiB\n", progress.states, progress.waiting,
               progress.memory_mib);
  });
  const Progress& progress = result.progress;
  fmt::print("{} states, {} steps between them, {} deep, in {:.1f} s and {} MiB\n", progress.states,
             progress.steps, progress.depth, progress.seconds, progress.memory_mib);
  switch (result.end) {
    case SearchResult::End::kComplete:
      fmt::print("PASS: every order of events was walked to its end\n");
      return 0;
    case SearchResult::End::kStopped:
      fmt::print(
          "UNKNOWN: stopped at {} states, {} of them not yet looked at: --memory gives more\n",
          progress.states, progress.waiting);
      return kUnknown;
    case SearchResult::End::kProblem:
      break;
  }
  fmt::print("\n");
  for (const std::string& line : Narrate(space, result.way)) fmt::print("{}\n", line);
  fmt::print("\nFAIL after {} steps, and nothing is wrong after fewer: {}\n", result.way.size(),
             result.problems.front());
  return kWrong;
}

// The fewest steps after which the bug shows.
std::string Cell(const World& world, const SearchLimits& limits) {
  StateSpace space(world);
  const SearchResult result = Search(space, limits);
  if (result.end == SearchResult::End::kProblem) return fmt::format("{} steps", result.way.size());
  return result.end == SearchResult::End::kComplete ? "-" : "unknown";
}

void SwitchOn([[maybe_unused]] SeededBug bug) {
#if CONCLAVE_SIMULATION
  SetSeededBug(bug);
#endif
}

int TryBugs(const SearchLimits& limits) {
  std::string head = "| bug |";
  std::string rule = "|---|";
  for (const World& world : Worlds()) {
    head += fmt::format(" {} |", world.name);
    rule += "---|";
  }
  fmt::print("{}\n{}\n", head, rule);
  for (const SeededBugEntry& entry : SeededBugs()) {
    if (std::find(std::begin(kBugs), std::end(kBugs), entry.bug) == std::end(kBugs)) continue;
    SwitchOn(entry.bug);
    fmt::print("| {} |", entry.name);
    for (const World& world : Worlds()) {
      fmt::print(" {} |", Cell(world, limits));
      std::fflush(stdout);
    }
    fmt::print("\n");
  }
  return 0;
}

int Main(int argc, char** argv) {
  Arguments arguments;
  CLI::App app("Walks every order of events of the Raft core in a small world.");
  app.formatter(std::make_shared<client::OptionHelp>());
  std::vector<std::string> names;
  for (const World& world : Worlds()) names.emplace_back(world.name);
  app.add_option("--world", arguments.world, "the world")
      ->check(CLI::IsMember(names))
      ->capture_default_str();
  app.add_option("--bug", arguments.bug, "switches a seeded bug on, by name or number");
  app.add_flag("--bugs", arguments.bugs,
               "tries each seeded bug of the core in each world, for 1500000 states or --states");
  app.add_option("--memory", arguments.limits.memory_mib, "MiB, at which the search stops")
      ->capture_default_str();
  const CLI::Option* states =
      app.add_option("--states", arguments.limits.states, "as many, at which the search stops");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kUsage;
  }
  const EndingMembers ending;
  if (arguments.bugs && states->count() == 0) arguments.limits.states = kStatesWithBug;
  if (arguments.bugs) return TryBugs(arguments.limits);
  if (!arguments.bug.empty()) {
    const std::optional<SeededBug> bug = FindSeededBug(arguments.bug);
    if (!bug.has_value()) {
      fmt::print(stderr, "there is no seeded bug \"{}\"\n", arguments.bug);
      return kUsage;
    }
    SwitchOn(*bug);
  }
  return Explore(*FindWorld(arguments.world), arguments.limits);
}

}  // namespace
}  // namespace conclave::explore

int main(int argc, char** argv) { return conclave::explore::Main(argc, argv); }
