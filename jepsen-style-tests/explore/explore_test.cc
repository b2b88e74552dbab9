// The search sees what is there, and finds what is wrong.
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/seeded_bug_table.h"
#include "jepsen-style-tests/explore/ended_member.h"
#include "jepsen-style-tests/explore/narration.h"
#include "jepsen-style-tests/explore/search.h"

namespace conclave::explore {
namespace {

class ExploreTest : public testing::Test {
 protected:
  ~ExploreTest() override { SetSeededBug(SeededBug::kNone); }

  // The bug is found, and a TestCluster that is led the same way finds something wrong as well.
  void ExpectFound(SeededBug bug, const std::string& rule, std::string_view world = "small") {
    SetSeededBug(bug);
    StateSpace space(*FindWorld(world));
    const SearchResult result = Search(space, {});
    ASSERT_EQ(result.end, SearchResult::End::kProblem);
    EXPECT_NE(result.problems.front().find(rule), std::string::npos) << result.problems.front();
    const std::vector<std::string> trace = Narrate(space, result.way);
    EXPECT_NE(trace.back().find("PROBLEM: "), std::string::npos) << trace.back();
  }

 private:
  EndingMembers ending_;
};

TEST_F(ExploreTest, WalksASmallWorldToItsEnd) {
  StateSpace space(*FindWorld("small"));
  const SearchResult result = Search(space, {});
  EXPECT_EQ(result.end, SearchResult::End::kComplete);
  EXPECT_GT(result.progress.states, 50'000u);
  EXPECT_GT(result.progress.steps, 2 * result.progress.states);
}

TEST_F(ExploreTest, SaysWhenItStopsEarly) {
  StateSpace space(*FindWorld("small"));
  const SearchResult result = Search(space, {.states = 1000});
  EXPECT_EQ(result.end, SearchResult::End::kStopped);
  EXPECT_GT(result.progress.waiting, 0u);
}

TEST_F(ExploreTest, FindsAVoteThatIsNotDurable) {
  ExpectFound(SeededBug::kVoteBeforeSync, "left before durable");
}

TEST_F(ExploreTest, FindsAnAcknowledgementThatIsNotDurable) {
  ExpectFound(SeededBug::kAckBeforeSync, "left before durable");
}

TEST_F(ExploreTest, FindsALeaderThatCountsWhatItHasSent) {
  ExpectFound(SeededBug::kMatchOnSend, "commit");
}

TEST_F(ExploreTest, FindsAStaleRead) { ExpectFound(SeededBug::kReadWithoutRound, "read", "reads"); }

TEST_F(ExploreTest, FindsReadsThatAreConfirmedTooEarly) {
  ExpectFound(SeededBug::kEchoConfirmsLaterRounds, "read", "rounds");
  ExpectFound(SeededBug::kRequestConfirmsOtherReads, "read", "rounds");
  ExpectFound(SeededBug::kRequestBeforeOwnTermCommit, "read", "read-write");
  ExpectFound(SeededBug::kLearnerRequestConfirms, "read", "learner");
  ExpectFound(SeededBug::kRequestConfirmsMinority, "read", "promotion");
  ExpectFound(SeededBug::kRequestIgnoresOldVoters, "read", "joint");
}

TEST_F(ExploreTest, NoOrderOfOverlappingRoundsGivesAStaleRead) {
  for (const std::string_view world : {"rounds", "learner", "promotion", "joint"}) {
    StateSpace space(*FindWorld(world));
    EXPECT_EQ(Search(space, {}).end, SearchResult::End::kComplete) << world;
  }
}

TEST_F(ExploreTest, FindsALogThatIsLostWithASnapshot) {
  ExpectFound(SeededBug::kMatchingLogDropped, "left before durable", "snapshot");
}

}  // namespace
}  // namespace conclave::explore
