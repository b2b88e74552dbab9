#include "server/diagnosis/catch_up_tracker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::server::diagnosis {
namespace {

class CatchUpTrackerTest : public testing::Test {
 protected:
  CatchUpTrackerTest() {
    raft_.id = raft::NodeId(1);
    raft_.commit = raft::LogIndex(1000);
    raft_.peers.push_back({.id = raft::NodeId(2), .match = raft_.commit, .next = {}});
  }

  // Each second, the leader commits and its follower receives this many entries.
  std::vector<conclavepb::CatchUpProgress> Pass(int seconds, uint64_t commits, uint64_t receives) {
    std::vector<conclavepb::CatchUpProgress> found;
    for (int i = 0; i < seconds; ++i) {
      now_ += Seconds(1);
      raft_.commit = raft::LogIndex(raft_.commit.value() + commits);
      raft_.peers[0].match = raft::LogIndex(raft_.peers[0].match.value() + receives);
      found = tracker_.Update(now_, raft_, fetcher_, is_corrupt_);
    }
    return found;
  }

  Instant now_{};
  raft::CoreStatus raft_;
  SnapshotFetcherStats fetcher_;
  bool is_corrupt_ = false;
  CatchUpTracker tracker_{Seconds(1)};
};

TEST_F(CatchUpTrackerTest, ReportsALongStretchOfLogWhileTheFollowerReceivesIt) {
  EXPECT_THAT(Pass(60, 10, 0), testing::IsEmpty());
  const auto found = Pass(2, 10, 110);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].member(), 2U);
  EXPECT_EQ(found[0].kind(), conclavepb::CatchUpProgress::LOG);
  EXPECT_EQ(found[0].percent(), 35U);
  EXPECT_EQ(found[0].per_second(), 110U);
  EXPECT_EQ(found[0].seconds_left(), 4U);
  EXPECT_THAT(Pass(4, 10, 110), testing::IsEmpty());
}

TEST_F(CatchUpTrackerTest, DropsAFollowerThatStopsButNotOneThatPauses) {
  Pass(60, 10, 0);
  ASSERT_EQ(Pass(2, 10, 110).size(), 1U);
  EXPECT_EQ(Pass(2, 10, 0).size(), 1U);
  EXPECT_THAT(Pass(1, 10, 0), testing::IsEmpty());
}

TEST_F(CatchUpTrackerTest, IgnoresAFollowerThatStaysAFewSecondsBehind) {
  Pass(4, 1000, 0);
  for (int i = 0; i < 60; ++i) EXPECT_THAT(Pass(1, 1000, 1000), testing::IsEmpty());
}

TEST_F(CatchUpTrackerTest, ToleratesMoreLagWithALongerElectionTimeout) {
  CatchUpTracker distant(Seconds(5));
  Pass(20, 10, 0);
  for (int i = 0; i < 60; ++i) {
    EXPECT_EQ(Pass(1, 10, 10).size(), 1U);
    EXPECT_THAT(distant.Update(now_, raft_, {}, false), testing::IsEmpty());
  }
}

TEST_F(CatchUpTrackerTest, ReportsASnapshotOnlyUntilItIsInstalled) {
  fetcher_ = {.under_way = true, .bytes_now = 100, .bytes_total = 1000};
  Pass(1, 0, 0);
  fetcher_.bytes_now = 400;
  const auto found = Pass(1, 0, 0);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].kind(), conclavepb::CatchUpProgress::SNAPSHOT);
  EXPECT_EQ(found[0].percent(), 40U);
  EXPECT_EQ(found[0].seconds_left(), 2U);
  is_corrupt_ = true;
  EXPECT_EQ(Pass(1, 0, 0).at(0).kind(), conclavepb::CatchUpProgress::REPAIR);
  fetcher_.under_way = false;
  EXPECT_THAT(Pass(1, 0, 0), testing::IsEmpty());
}

TEST_F(CatchUpTrackerTest, TheLeaderReportsAFollowerThatNeedsASnapshot) {
  raft_.peers[0].needs_snapshot = true;
  const auto found = Pass(1, 0, 0);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].member(), 2U);
  EXPECT_EQ(found[0].kind(), conclavepb::CatchUpProgress::SNAPSHOT);
}

}  // namespace
}  // namespace conclave::server::diagnosis
