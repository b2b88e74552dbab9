// The search for seeds that kill mutants, with a stub in place of the simulation.
#include "jepsen-style-tests/simulator/runner/mutants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/seeded_bug_table.h"

namespace conclave::sim {
namespace {

class MutantsTest : public testing::Test {
 protected:
  static constexpr SeededBug kVote = SeededBug::kVoteBeforeSync;
  static constexpr SeededBug kAck = SeededBug::kAckBeforeSync;
  static constexpr SeededBug kRead = SeededBug::kReadWithoutRound;

  MutantsTest() {
    settings_.run = [this](uint64_t seed) {
      std::ofstream(path_, std::ios::app) << std::to_string(seed) + "\n";
      RunResult result;
      const bool kills = killing_[ActiveSeededBug()].contains(seed);
      result.verdict = kills ? checker::Verdict::kFail : checker::Verdict::kPass;
      result.failed_by = kills ? "stub" : "";
      return result;
    };
  }
  ~MutantsTest() override { std::remove(path_.c_str()); }

  // Returns the seeds that the child processes have run.
  std::multiset<uint64_t> SeedsRun() const {
    std::multiset<uint64_t> seeds;
    std::ifstream file(path_);
    for (uint64_t seed = 0; file >> seed;) seeds.insert(seed);
    return seeds;
  }

  MutantOutcome FirstOutcome() const { return RunMutants(settings_, false).at(0); }

  const std::string path_ = testing::TempDir() + "mutants_test." + std::to_string(getpid());
  std::map<SeededBug, std::set<uint64_t>> killing_;
  MutantSettings settings_{
      .first_seed = 11, .seeds_max = 10, .kills = 1, .jobs = 2, .bugs = {kVote}};
};

TEST_F(MutantsTest, AStoredSeedThatKillsIsTheOnlyRunOfItsMutant) {
  killing_ = {{kVote, {12, 20}}, {kAck, {11}}, {kRead, {15}}};
  settings_.stored = {{kVote, 20}, {kAck, 11}, {kRead, 15}};
  settings_.bugs = {kVote, kAck};
  const std::vector<MutantOutcome> outcomes = RunMutants(settings_, false);
  ASSERT_EQ(outcomes.size(), 2U);
  for (const MutantOutcome& outcome : outcomes) {
    EXPECT_TRUE(outcome.killed && outcome.by_stored_seed);
    EXPECT_EQ(outcome.a_seed, settings_.stored.at(outcome.bug));
    EXPECT_EQ(outcome.killed_by, std::vector<std::string>{"stub"});
  }
  EXPECT_EQ(SeedsRun(), (std::multiset<uint64_t>{11, 20}));
}

TEST_F(MutantsTest, TheSearchRunsIfTheStoredSeedNoLongerKills) {
  killing_ = {{kVote, {13, 19}}};
  settings_.stored = {{kVote, 17}};
  const MutantOutcome outcome = FirstOutcome();
  EXPECT_TRUE(outcome.killed);
  EXPECT_FALSE(outcome.by_stored_seed);
  EXPECT_EQ(outcome.a_seed, 13U);
}

TEST_F(MutantsTest, AStoredSeedOutsideTheRangeDoesNotChangeTheVerdict) {
  killing_ = {{kVote, {10, 21}}};
  for (const uint64_t seed : killing_[kVote]) {
    settings_.stored = {{kVote, seed}};
    EXPECT_FALSE(FirstOutcome().killed) << seed;
  }
}

TEST_F(MutantsTest, ACrashOnTheStoredSeedIsNoKill) {
  settings_.stored = {{kVote, 12}};
  settings_.run = [](uint64_t) -> RunResult { std::_Exit(1); };
  EXPECT_FALSE(FirstOutcome().killed);
}

TEST_F(MutantsTest, NoStoredSeedRunsInTheProcessOfAnotherMutant) {
  settings_.stored = {{kVote, 12}, {kAck, 12}};
  settings_.bugs = {kVote, kAck};
  settings_.jobs = 1;
  settings_.run = [corrupted = false](uint64_t) mutable {
    RunResult result;
    result.verdict = corrupted ? checker::Verdict::kFail : checker::Verdict::kPass;
    corrupted |= IsSeeded(kVote);
    return result;
  };
  EXPECT_FALSE(RunMutants(settings_, false).at(1).killed);
}

TEST_F(MutantsTest, SeveralKillsIgnoreTheStoredSeed) {
  killing_ = {{kVote, {12, 14, 16}}};
  settings_.stored = {{kVote, 16}};
  settings_.kills = 3;
  EXPECT_EQ(FirstOutcome().median_seeds, 2U);
}

TEST_F(MutantsTest, ListsTheMutantsThatNeedOver200Seeds) {
  killing_ = {{kVote, {210}}, {kAck, {211}}, {kRead, {211}}};
  settings_.stored = {{kVote, 210}, {kAck, 211}};
  settings_.bugs = {kVote, kAck, kRead};
  settings_.seeds_max = 300;
  testing::internal::CaptureStdout();
  RunMutants(settings_, false);
  EXPECT_EQ(testing::internal::GetCapturedStdout(),
            "| mutant | killed by | median seeds |\n|---|---|---|\n"
            "| vote-before-sync | stub | 200 (stored) |\n"
            "| ack-before-sync | stub | 201 (stored) |\n"
            "| read-without-round | stub | 201 |\n"
            "\nmutants that need over 200 seeds: ack-before-sync; read-without-round\n");
}

TEST_F(MutantsTest, AnUpdateReplacesOnlyTheSeedsOfKilledMutants) {
  const std::vector<MutantOutcome> outcomes = {
      {.bug = kVote, .killed = true, .killed_by = {}, .a_seed = 7},
      {.bug = kAck, .killed = false, .killed_by = {}}};
  ASSERT_TRUE(WriteKillingSeeds(path_, {{kVote, 1}, {kAck, 2}, {kRead, 3}}, outcomes).ok());
  const absl::StatusOr<KillingSeeds> stored = ReadKillingSeeds(path_);
  ASSERT_TRUE(stored.ok()) << stored.status();
  EXPECT_EQ(*stored, (KillingSeeds{{kVote, 7}, {kAck, 2}, {kRead, 3}}));
  EXPECT_TRUE(absl::IsUnavailable(WriteKillingSeeds(path_ + "/below-a-file", {}, outcomes)));
}

TEST_F(MutantsTest, RejectsAMissingFileAndMalformedLines) {
  EXPECT_TRUE(absl::IsNotFound(ReadKillingSeeds(path_).status()));
  for (const char* line : {"no-such-bug 1", "vote-before-sync", "vote-before-sync -1",
                           "vote-before-sync 1x", "vote-before-sync 1 2", "ack-before-sync 2"}) {
    std::ofstream(path_) << "ack-before-sync 1  # a comment\n\n" << line << "\n";
    const absl::Status status = ReadKillingSeeds(path_).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << line;
    EXPECT_THAT(std::string(status.message()), testing::StartsWith(path_ + ":3: ")) << line;
  }
}

}  // namespace
}  // namespace conclave::sim
