#include "jepsen-style-tests/simulator/runner/mutants.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>

#include "absl/strings/numbers.h"
#include "base/seeded_bug.h"
#include "base/seeded_bug_table.h"
#include "jepsen-style-tests/simulator/runner/healthy_run.h"
#include "jepsen-style-tests/simulator/runner/jobs.h"
#include "jepsen-style-tests/simulator/runner/result_json.h"

namespace conclave::sim {

namespace {

// The seeds of one bug's kills, with who killed.
using Kills = std::map<uint64_t, std::string>;

// A mutant that needs more seeds than this may survive after an unrelated change.
constexpr uint64_t kRareKillSeeds = 200;

// Runs in a child process.
std::string RunWithMutant(const MutantSettings& settings, [[maybe_unused]] SeededBug bug,
                          uint64_t seed) {
#if CONCLAVE_SIMULATION
  SetSeededBug(bug);
#endif
  return ToJson(settings.run(seed));
}

void RecordKill(uint64_t seed, const std::optional<std::string>& text, Kills& kills) {
  // A simulator that crashed has named no checker: that is no kill.
  const absl::StatusOr<RunResult> result = ResultFromJson(text.value_or(""));
  if (result.ok() && result->verdict == checker::Verdict::kFail) kills[seed] = result->failed_by;
}

Kills FindKills(const MutantSettings& settings, SeededBug bug) {
  Kills kills;
  RunJobs(
      {.jobs = settings.jobs}, settings.first_seed,
      [&](uint64_t next) {
        return kills.size() < settings.kills && next < settings.first_seed + settings.seeds_max;
      },
      [&](uint64_t seed) { return RunWithMutant(settings, bug, seed); },
      [&](uint64_t seed, const std::optional<std::string>& text) {
        RecordKill(seed, text, kills);
      });
  return kills;
}

// Some bugs only unit tests can show; the row of each says which (base/seeded_bug_table.h).
bool IsForSimulation(const SeededBugEntry& bug) { return !bug.checker.starts_with("unit test: "); }

bool IsTried(const MutantSettings& settings, const SeededBugEntry& bug) {
  if (settings.bugs.empty()) return IsForSimulation(bug);
  return std::find(settings.bugs.begin(), settings.bugs.end(), bug.bug) != settings.bugs.end();
}

// Runs each mutant's stored seed once. The jobs take different mutants, so none waits for another.
std::map<SeededBug, Kills> TryStoredSeeds(const MutantSettings& settings) {
  if (settings.kills != 1) return {};  // a median needs the search
  std::vector<std::pair<SeededBug, uint64_t>> tasks;
  for (const SeededBugEntry& bug : SeededBugs()) {
    const auto stored = settings.stored.find(bug.bug);
    if (!IsTried(settings, bug) || stored == settings.stored.end()) continue;
    const uint64_t seed = stored->second;
    if (seed >= settings.first_seed && seed < settings.first_seed + settings.seeds_max) {
      tasks.emplace_back(bug.bug, seed);
    }
  }
  std::map<SeededBug, Kills> kills;
  // Memory that one mutant has corrupted must not fail the run of the next.
  RunJobs(
      {.jobs = settings.jobs, .process_per_task = true}, 0,
      [&](uint64_t next) { return next < tasks.size(); },
      [&](uint64_t task) { return RunWithMutant(settings, tasks[task].first, tasks[task].second); },
      [&](uint64_t task, const std::optional<std::string>& text) {
        RecordKill(tasks[task].second, text, kills[tasks[task].first]);
      });
  return kills;
}

// The seeds tried from one kill to the next; the middle one.
uint64_t MedianSeeds(const Kills& kills, uint64_t first_seed) {
  std::vector<uint64_t> tried;
  uint64_t from = first_seed;
  for (const auto& [seed, by] : kills) {
    tried.push_back(seed - from + 1);
    from = seed + 1;
  }
  std::sort(tried.begin(), tried.end());
  return tried[tried.size() / 2];
}

std::vector<std::string> Killers(const Kills& kills) {
  std::map<std::string, int> counts;
  for (const auto& [seed, by] : kills) ++counts[by];
  std::vector<std::string> names;
  for (const auto& [name, count] : counts) names.push_back(name);
  std::stable_sort(names.begin(), names.end(), [&](const std::string& a, const std::string& b) {
    return counts[a] > counts[b];
  });
  return names;
}

MutantOutcome TryMutant(const MutantSettings& settings, SeededBug bug, const Kills& stored_kills) {
  const Kills kills = stored_kills.empty() ? FindKills(settings, bug) : stored_kills;
  MutantOutcome outcome{.bug = bug, .killed = !kills.empty(), .killed_by = Killers(kills)};
  if (outcome.killed) {
    outcome.median_seeds = MedianSeeds(kills, settings.first_seed);
    outcome.a_seed = kills.begin()->first;
    outcome.by_stored_seed = !stored_kills.empty();
  }
  return outcome;
}

std::string Join(const std::vector<std::string>& names) {
  std::string joined;
  for (const std::string& name : names) joined += (joined.empty() ? "" : "; ") + name;
  return joined;
}

nlohmann::json ToJsonObject(const SeededBugEntry& bug, const MutantOutcome& outcome) {
  return {{"mutant", bug.name},
          {"killed", outcome.killed},
          {"killed_by", outcome.killed_by},
          {"median_seeds", outcome.median_seeds},
          {"seed", outcome.a_seed},
          {"stored", outcome.by_stored_seed}};
}

void PrintRow(const MutantSettings& settings, const SeededBugEntry& bug,
              const MutantOutcome& outcome) {
  fmt::print(
      "| {} | {} | {} |\n", bug.name, outcome.killed ? Join(outcome.killed_by) : "**survived**",
      outcome.killed
          ? fmt::format("{}{}", outcome.median_seeds, outcome.by_stored_seed ? " (stored)" : "")
          : fmt::format("> {}", settings.seeds_max));
  std::fflush(stdout);
}

}  // namespace

RunResult RunForActiveMutant(uint64_t seed) {
  RunOptions options;
#if CONCLAVE_SIMULATION
  for (const SeededBugEntry& bug : SeededBugs()) {
    if (!IsSeeded(bug.bug)) continue;
    if (bug.checker.starts_with("restraint: ")) options.workloads = {kHealthyWorkload};
    if (bug.checker.starts_with("raise-rules: ")) options.workloads = {"raise"};
    if (bug.checker.starts_with("deployment-rules: ")) options.workloads = {"deployment"};
  }
#endif
  return RunSeed(seed, options);
}

std::vector<MutantOutcome> RunMutants(const MutantSettings& settings, bool json) {
  std::vector<MutantOutcome> outcomes;
  nlohmann::json rows = nlohmann::json::array();
  std::vector<std::string> rare;
  std::map<SeededBug, Kills> stored_kills = TryStoredSeeds(settings);
  if (!json) fmt::print("| mutant | killed by | median seeds |\n|---|---|---|\n");
  for (const SeededBugEntry& bug : SeededBugs()) {
    if (!IsTried(settings, bug)) {
      if (!json && settings.bugs.empty()) fmt::print("| {} | {} | - |\n", bug.name, bug.checker);
      continue;
    }
    const MutantOutcome& outcome =
        outcomes.emplace_back(TryMutant(settings, bug.bug, stored_kills[bug.bug]));
    if (outcome.median_seeds > kRareKillSeeds) rare.push_back(bug.name);
    if (json) {
      rows.push_back(ToJsonObject(bug, outcome));
    } else {
      PrintRow(settings, bug, outcome);
    }
  }
  if (json) {
    fmt::print("{}\n", rows.dump(2));
  } else if (!rare.empty()) {
    fmt::print("\nmutants that need over {} seeds: {}\n", kRareKillSeeds, Join(rare));
  }
  return outcomes;
}

absl::StatusOr<KillingSeeds> ReadKillingSeeds(const std::string& path) {
  std::ifstream file(path);
  if (!file.is_open()) return absl::NotFoundError(fmt::format("cannot open {}", path));
  KillingSeeds seeds;
  size_t number = 0;
  for (std::string line; std::getline(file, line);) {
    ++number;
    const auto invalid = [&](std::string_view why) {
      return absl::InvalidArgumentError(fmt::format("{}:{}: {}", path, number, why));
    };
    std::istringstream words(line.substr(0, line.find('#')));
    std::string name, digits, rest;
    if (!(words >> name)) continue;
    uint64_t seed = 0;
    if (!(words >> digits) || !absl::SimpleAtoi(digits, &seed) || words >> rest) {
      return invalid("expected a mutant's name and a seed");
    }
    const std::optional<SeededBug> bug = FindSeededBug(name);
    if (!bug) return invalid(fmt::format("unknown mutant '{}'; delete the line", name));
    if (!seeds.emplace(*bug, seed).second) {
      return invalid(fmt::format("'{}' is listed twice; delete one line", name));
    }
  }
  return seeds;
}

absl::Status WriteKillingSeeds(const std::string& path, KillingSeeds stored,
                               const std::vector<MutantOutcome>& outcomes) {
  for (const MutantOutcome& outcome : outcomes) {
    if (outcome.killed) stored[outcome.bug] = outcome.a_seed;
  }
  std::ofstream file(path);
  file << "# The seed that last killed each mutant, as lines of the form NAME SEED. To refresh "
          "them:\n"
          "#   conclave-sim --mutants --kills 1 --jobs 2 --killing-seeds FILE "
          "--update-killing-seeds\n";
  for (const SeededBugEntry& bug : SeededBugs()) {
    if (stored.contains(bug.bug)) file << fmt::format("{} {}\n", bug.name, stored.at(bug.bug));
  }
  file.close();
  return file ? absl::OkStatus() : absl::UnavailableError(fmt::format("cannot write {}", path));
}

}  // namespace conclave::sim
