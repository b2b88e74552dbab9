#include "server/membership/startup/history_rules.h"

#include <gtest/gtest.h>

namespace conclave::server {
namespace {

ClusterHistory Restored(const ClusterHistory& source, uint64_t cluster, uint64_t id, int64_t ms) {
  return NewHistory(source, cluster, id, ms, {});
}
ClusterHistory Founded() { return Restored({}, /*cluster=*/100, /*id=*/1, /*ms=*/50); }

peerpb::HistoryClaim Claim(uint64_t id, bool has_data, bool knows_peer) {
  peerpb::HistoryClaim claim;
  claim.mutable_history()->set_id(id);
  claim.set_has_data(has_data);
  claim.set_knows_peer(knows_peer);
  return claim;
}

TEST(HistoryRulesTest, ASuccessorSupersedesItsPredecessorsWhateverTheClocksSay) {
  const ClusterHistory second = Restored(Founded(), 200, 2, 40);
  const ClusterHistory third = Restored(second, 300, 3, 30);
  for (const ClusterHistory& earlier : {Founded(), second}) {
    EXPECT_TRUE(IsLaterCopy(third, earlier));
    EXPECT_FALSE(IsLaterCopy(earlier, third));
  }
  EXPECT_FALSE(IsLaterCopy(third, third));
}

TEST(HistoryRulesTest, TheLaterRestoreOfOneBackupSupersedesTheEarlier) {
  const ClusterHistory earlier = Restored(Founded(), 200, 2, 60);
  const ClusterHistory later = Restored(Founded(), 300, 3, 70);
  EXPECT_TRUE(IsLaterCopy(later, earlier));
  EXPECT_FALSE(IsLaterCopy(earlier, later));
}

TEST(HistoryRulesTest, AnUnrelatedClusterSupersedesNothing) {
  const ClusterHistory other = Restored({}, 200, 2, 60);
  EXPECT_FALSE(IsLaterCopy(other, Founded()));
  EXPECT_FALSE(IsLaterCopy(Restored(other, 300, 3, 70), Founded()));
}

TEST(HistoryRulesTest, TheClusterIdStandsForAHistoryWithoutAnIdUnlessItWasKept) {
  ClusterHistory unnamed;
  unnamed.set_cluster_id(100);
  EXPECT_TRUE(IsLaterCopy(Restored(unnamed, 200, 2, 60), Founded()));
  EXPECT_TRUE(IsLaterCopy(Restored(Founded(), 200, 2, 60), unnamed));
  const ClusterHistory forced = Restored(Founded(), 100, 2, 60);
  EXPECT_TRUE(IsLaterCopy(forced, Founded()));
  EXPECT_FALSE(IsLaterCopy(forced, unnamed)) << "a new member of the forced cluster";
}

// A copy from the time 60 responds at member 1's address a. Member 2 came to b later.
class SuccessorTest : public testing::Test {
 protected:
  bool Succeeds(const std::vector<std::string>& founded_at) {
    *response_.mutable_history() = NewHistory(Founded(), 200, 2, 60, founded_at);
    return IsSuccessor(response_, "http://a:1", Founded(), /*first_member=*/1,
                       {{1, AddressHash("https://a:1"), 0}, {2, AddressHash("https://b:1"), 70}});
  }
  peerpb::JoinResponse response_;
  etcdserverpb::Member& first_ = *response_.mutable_cluster()->add_initial_members();
};

TEST_F(SuccessorTest, OnlyACopyThatWasFoundedAtAMembersAddressIsOne) {
  EXPECT_TRUE(Succeeds({"http://c:1", "http://a:1"}));
  EXPECT_FALSE(Succeeds({"http://c:1"}));
  EXPECT_FALSE(Succeeds({"http://b:1"}));
  response_.mutable_process()->set_founder(true);
  EXPECT_FALSE(Succeeds({"http://c:1"})) << "it is still at c, and a now leads there";
}

TEST_F(SuccessorTest, WithoutFoundingAddressesTheFirstMembersOrTheSurvivorCount) {
  first_.add_peerurls("http://c:1");
  EXPECT_FALSE(Succeeds({}));
  first_.set_peerurls(0, "http://a:1");
  EXPECT_TRUE(Succeeds({}));
  first_.set_id(1);  // recovered
  response_.set_member_id(2);
  EXPECT_FALSE(Succeeds({}));
  response_.set_member_id(1);
  EXPECT_TRUE(Succeeds({}));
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
