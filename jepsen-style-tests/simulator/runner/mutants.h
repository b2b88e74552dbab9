// Does the simulator find what it is there to find? Each seeded bug (base/seeded_bug.h) is
// switched on, and seeds are run until one fails: by which checker, and after how many. A bug that
// only a unit test finds is listed with that test, and tried if it is asked for by name.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/seeded_bug.h"
#include "jepsen-style-tests/simulator/runner/run.h"

namespace conclave::sim {

// The seed that last killed each mutant.
using KillingSeeds = std::map<SeededBug, uint64_t>;

// Runs `seed` in the kind of run that can find the mutant that is switched on.
RunResult RunForActiveMutant(uint64_t seed);

struct MutantSettings {
  uint64_t first_seed = 1;
  uint64_t seeds_max = 2000;  // then it has survived
  uint64_t kills = 3;         // as many, for the median
  size_t jobs = 1;
  std::vector<SeededBug> bugs;  // empty: all
  // With one kill, these are tried before the search. A seed outside the searched range is ignored,
  // so the verdict is the same with them and without.
  KillingSeeds stored = {};
  // Runs one seed in a child process, in which the mutant is switched on.
  std::function<RunResult(uint64_t seed)> run = RunForActiveMutant;
};

struct MutantOutcome {
  SeededBug bug{};
  bool killed = false;
  uint64_t median_seeds = 0;           // to a kill
  std::vector<std::string> killed_by;  // checkers and rules, the most frequent first
  uint64_t a_seed = 0;                 // that kills
  bool by_stored_seed = false;         // there was no search, so an earlier seed may kill too
};

// Prints a row as soon as it is known; `json` prints an array at the end instead.
std::vector<MutantOutcome> RunMutants(const MutantSettings& settings, bool json);

// Reads lines of the form "NAME SEED". Returns NotFound if the file cannot be opened, and
// InvalidArgument for a malformed line, or for a mutant that is unknown or listed twice.
absl::StatusOr<KillingSeeds> ReadKillingSeeds(const std::string& path);

// Rewrites the file with the seeds of the killed mutants, and with `stored` for all others. Returns
// Unavailable if the file cannot be written.
absl::Status WriteKillingSeeds(const std::string& path, KillingSeeds stored,
                               const std::vector<MutantOutcome>& outcomes);

}  // namespace conclave::sim
