// The kit finds typical bugs of state machines and the mutants of the library.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <ctime>
#include <map>
#include <memory>
#include <set>
#include <string>
#include "base/with_seeded_bug.h"
#include "conclave/raft_testing.h"

namespace conclave::raft {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

enum class Variant {
  kCorrect,
  kCorrectView,
  kClock,
  kMissingField,
  kNoClear,
  kPointerOrder,
  kLiveView,
  kNoEmptyState,
  kThrows
};

// Commands are "add NAME", "drop NAME" and "first NAME", which returns the first job's name.
struct Jobs : StateMachine {
  explicit Jobs(Variant which) : variant(which) {}

  std::string Apply(uint64_t index, std::string_view command) override {
    const std::string name(command.substr(command.find(' ') + 1));
    if (command.starts_with("add")) {
      added_at[name] = variant == Variant::kClock ? std::time(nullptr) : index;
    } else if (command.starts_with("drop")) {
      if (variant == Variant::kThrows) added_at.at(name) = 0;
      dropped += added_at.erase(name);
    } else if (!added_at.empty()) {
      std::set<const std::string*> names;
      for (const auto& job : added_at) names.insert(&job.first);
      return variant == Variant::kPointerOrder ? **names.begin() : added_at.begin()->first;
    }
    return "";
  }

  absl::Status Save(std::ostream& out) const override {
    out << (variant == Variant::kMissingField ? 0 : dropped);
    for (const auto& [name, time] : added_at) out << ' ' << name << ' ' << time;
    return absl::OkStatus();
  }

  std::function<absl::Status(std::ostream&)> SaveInBackground() const override {
    if (variant == Variant::kLiveView) return [this](std::ostream& out) { return Save(out); };
    if (variant != Variant::kCorrectView) return nullptr;
    return [copy = *this](std::ostream& out) { return copy.Save(out); };
  }

  absl::Status Restore(std::istream& in) override {
    if (variant != Variant::kNoClear) added_at.clear();
    in >> dropped;
    for (std::string name; in >> name;) in >> added_at[name];
    if (variant == Variant::kNoEmptyState && added_at.empty())
      return absl::DataLossError("no jobs");
    return absl::OkStatus();
  }

  Variant variant;
  std::map<std::string, uint64_t> added_at;
  uint64_t dropped = 0;
};

Simulation<Jobs> SimulationOf(Variant variant, uint64_t seeds = 100) {
  const auto command = [](std::mt19937_64& random) {
    const char* const verbs[] = {"add ", "drop ", "first "};
    const std::string verb = verbs[random() % 3];
    return verb + std::to_string(random() % 10);
  };
  const auto digest = [](const Jobs& jobs) {
    std::string text = std::to_string(jobs.dropped);
    for (const auto& [name, time] : jobs.added_at) text += " " + name + "@" + std::to_string(time);
    return text;
  };
  return {.command = command,
          .digest = digest,
          .create = [variant] { return std::make_unique<Jobs>(variant); },
          .seeds = seeds};
}

std::string Outcome(Variant variant, uint64_t seeds = 100) {
  return Simulate(SimulationOf(variant, seeds)).ToString();
}

auto Names(const std::string& cause, const std::string& verb) {
  return AllOf(ContainsRegex("seed [0-9]+: " + cause),
               ContainsRegex("at command [0-9]+: \"" + verb));
}

TEST(SimulateTest, PassesCorrectStateMachines) {
  EXPECT_EQ(Outcome(Variant::kCorrect, 20), "OK");
  EXPECT_EQ(Outcome(Variant::kCorrectView, 20), "OK");
}

TEST(SimulateTestFull, PassesCorrectStateMachines) {
  EXPECT_EQ(Outcome(Variant::kCorrect, 5000), "OK");
  EXPECT_EQ(Outcome(Variant::kCorrectView, 1000), "OK");
}

TEST(SimulateTest, FindsAClockThatCountsSeconds) {
  EXPECT_THAT(Outcome(Variant::kClock, 1),
              Names("Apply or the digest is not deterministic", "add"));
}

TEST(SimulateTest, FindsAFieldThatSaveOmits) {
  EXPECT_THAT(Outcome(Variant::kMissingField), Names("Save and Restore do not", "drop"));
}

TEST(SimulateTest, FindsARestoreThatDoesNotClear) {
  EXPECT_THAT(Outcome(Variant::kNoClear), ContainsRegex("Restore keeps.*\n  in the state after"));
}

TEST(SimulateTest, FindsAResultThatDependsOnPointerOrder) {
  EXPECT_THAT(Outcome(Variant::kPointerOrder), Names(".*unordered containers", "first"));
}

TEST(SimulateTest, FindsAViewOfTheLiveState) {
  EXPECT_THAT(Outcome(Variant::kLiveView), HasSubstr("the view of SaveInBackground changes"));
}

TEST(SimulateTest, FindsAnInitialStateThatCannotBeRestored) {
  EXPECT_THAT(Outcome(Variant::kNoEmptyState, 1), HasSubstr("in the initial state"));
}

TEST(SimulateTest, ReportsAnExceptionOfApply) {
  EXPECT_THAT(Outcome(Variant::kThrows), Names("Apply threw", "drop"));
}

TEST(SimulateTest, RepeatsAFailureFromItsSeed) {
  const std::string report = Outcome(Variant::kNoClear);
  Simulation<Jobs> again = SimulationOf(Variant::kNoClear, 1);
  again.first_seed = std::stoull(report.substr(report.find("seed ") + 5));
  EXPECT_EQ(Simulate(again).ToString(), report);
}

TEST(SimulateTest, RejectsASimulationThatTestsNothing) {
  Simulation<Jobs> simulation = SimulationOf(Variant::kCorrect, 1);
  simulation.digest = [](const Jobs&) { return ""; };
  EXPECT_THAT(Simulate(simulation).ToString(), HasSubstr("nothing was tested"));
  simulation.create = nullptr;
  EXPECT_THAT(Simulate(simulation).ToString(), HasSubstr("default constructor"));
}

TEST(SimulateTest, FindsTheMutantsOfTheLibrary) {
  const std::pair<SeededBug, const char*> mutants[] = {
      {SeededBug::kTransferStopsSnapshots, "the log of member"},
      {SeededBug::kSupersededEntriesKept, "the apply queue of member"},
      {SeededBug::kCorruptSnapshotResent, "waiting for a sound snapshot"},
      {SeededBug::kVoterBeforeRestore, "votes before it has restored"},
      {SeededBug::kFounderDoesNotListen, "starts beside its cluster"},
      {SeededBug::kEarlierDataIgnored, "waiting for a second cluster to stop"},
      {SeededBug::kAppliedIndexForgotten, "shows an older state"},
      {SeededBug::kSubmitOutlivesTerm, "was applied in another term"},
      {SeededBug::kRecoveryReusesIndexes, "reuses terms or indexes"},
      {SeededBug::kUnsavedLogGrows, "the log of member"}};
  for (const auto& [mutant, failure] : mutants) {
    const WithSeededBug seeded(mutant);
    EXPECT_THAT(Outcome(Variant::kCorrect), HasSubstr(failure));
  }
}

}  // namespace
}  // namespace conclave::raft
