#include "server/membership/startup/history_rules.h"

#include <gtest/gtest.h>

namespace conclave::server {
namespace {

ClusterHistory Founded() { return NewHistory({}, /*cluster_id=*/100, /*random=*/1, /*now_ms=*/50); }

peerpb::HistoryClaim Claim(uint64_t id, bool has_data, bool knows_peer) {
  peerpb::HistoryClaim claim;
  claim.mutable_history()->set_id(id);
  claim.set_has_data(has_data);
  claim.set_knows_peer(knows_peer);
  return claim;
}

TEST(HistoryRulesTest, ASuccessorSupersedesItsPredecessorsWhateverTheClocksSay) {
  const ClusterHistory second = NewHistory(Founded(), 200, 2, 40);
  const ClusterHistory third = NewHistory(second, 300, 3, 30);
  for (const ClusterHistory& earlier : {Founded(), second}) {
    EXPECT_TRUE(Supersedes(third, earlier));
    EXPECT_FALSE(Supersedes(earlier, third));
  }
  EXPECT_FALSE(Supersedes(third, third));
}

TEST(HistoryRulesTest, TheLaterRestoreOfOneBackupSupersedesTheEarlier) {
  const ClusterHistory earlier = NewHistory(Founded(), 200, 2, 60);
  const ClusterHistory later = NewHistory(Founded(), 300, 3, 70);
  EXPECT_TRUE(Supersedes(later, earlier));
  EXPECT_FALSE(Supersedes(earlier, later));
}

TEST(HistoryRulesTest, AnUnrelatedClusterSupersedesNothing) {
  const ClusterHistory other = NewHistory({}, 200, 2, 60);
  EXPECT_FALSE(Supersedes(other, Founded()));
  EXPECT_FALSE(Supersedes(NewHistory(other, 300, 3, 70), Founded()));
}

TEST(HistoryRulesTest, TheClusterIdStandsForAHistoryWithoutAnIdUnlessItWasKept) {
  ClusterHistory unnamed;
  unnamed.set_cluster_id(100);
  EXPECT_TRUE(Supersedes(NewHistory(unnamed, 200, 2, 60), Founded()));
  EXPECT_TRUE(Supersedes(NewHistory(Founded(), 200, 2, 60), unnamed));
  const ClusterHistory forced = NewHistory(Founded(), 100, 2, 60);
  EXPECT_TRUE(Supersedes(forced, Founded()));
  EXPECT_FALSE(Supersedes(forced, unnamed)) << "a new member of the forced cluster";
}

TEST(HistoryRulesTest, DataWithoutAnIdJoinsOnlyAHistoryInWhichItHasRun) {
  for (const bool has_data : {false, true}) {
    for (const bool known : {false, true}) {
      EXPECT_EQ(AreForeign(Claim(0, has_data, true), Claim(1, true, known)), has_data && !known);
      EXPECT_EQ(AreForeign(Claim(1, true, known), Claim(0, has_data, true)), has_data && !known);
    }
  }
  EXPECT_TRUE(AreForeign(Claim(1, true, true), Claim(2, true, true)));
  EXPECT_FALSE(AreForeign(Claim(1, true, false), {})) << "an earlier release sends no claim";
}

}  // namespace
}  // namespace conclave::server
