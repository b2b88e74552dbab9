// What this core adds to the thesis about elections; the thesis's own rules have their tests in
// thesis_3_elections_test.cc and its neighbours.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "raft/core/testing/test_cluster.h"

namespace conclave::raft {
namespace {

using testing::IsEmpty;

class ElectionTest : public testing::Test {
 protected:
  void TearDown() override { EXPECT_THAT(cluster_.problems(), IsEmpty()); }

  TestCluster cluster_{TestCluster::Options{}};
};

TEST_F(ElectionTest, ALostConnectionToTheLeaderShortensTheWait) {
  cluster_.Elect(k1);
  cluster_.Crash(k1);
  const Instant crashed = cluster_.now();
  for (NodeId member : {k2, k3}) cluster_.Step(member, PeerUnreachable{k1});
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Leader() != kNoNode; }));
  EXPECT_LT(cluster_.now() - crashed, Milliseconds(300));
}

TEST_F(ElectionTest, OneLostConnectionDisturbsNobody) {
  cluster_.Elect(k1);
  cluster_.Step(k3, PeerUnreachable{k1});
  cluster_.RunFor(Seconds(2));
  EXPECT_TRUE(cluster_.core(k1).leading());
  EXPECT_EQ(cluster_.status(k1).term, Term(1));
}

TEST(SingleVoterTest, LeadsAtOnceButNotBeforeItsVoteIsDurable) {
  TestCluster::Options options;
  options.voters = 1;
  TestCluster cluster(options);
  cluster.WakeDue();
  EXPECT_FALSE(cluster.core(k1).leading());
  cluster.FinishWrite(k1);
  EXPECT_TRUE(cluster.core(k1).leading());
  EXPECT_EQ(cluster.now(), Instant(Seconds(1))) << "no time has passed";
  cluster.RunFor(Seconds(3));
  EXPECT_EQ(cluster.NextDeadline(), kNever) << "nobody to keep in touch with";
}

// Returns a cluster whose members campaign early, and in which member 1 leads.
std::unique_ptr<TestCluster> EarlyCluster(uint64_t seed) {
  TestCluster::Options options;
  options.seed = seed;
  options.config.campaigns_early = true;
  auto cluster = std::make_unique<TestCluster>(options);
  cluster->Elect(k1);
  return cluster;
}

TEST(EarlyCampaignTest, ElectsSoonAfterAMajorityIsUpWhicheverLogIsLonger) {
  for (uint64_t seed = 1; seed <= 24; ++seed) {
    const auto cluster = EarlyCluster(seed);
    cluster->Crash(k3);
    cluster->Propose(k1, "missed by member 3");
    cluster->Settle();
    cluster->Crash(k1);
    cluster->Crash(k2);
    cluster->Restart(seed % 2 == 0 ? k2 : k3);
    cluster->RunFor(Seconds(seed % 3 == 0 ? 0 : 30));
    cluster->Restart(seed % 2 == 0 ? k3 : k2);
    for (NodeId member : {k2, k3}) cluster->Step(member, PeerUnreachable{k1});
    cluster->RunFor(Milliseconds(300));
    EXPECT_EQ(cluster->Leader(), k2) << seed;
    EXPECT_THAT(cluster->problems(), IsEmpty());
  }
}

// Restarts both followers. The leader can reach neither of them, and neither can reach it.
void RestartFollowersApart(TestCluster& cluster) {
  cluster.Isolate(k1);
  for (NodeId member : {k2, k3}) {
    cluster.Crash(member);
    cluster.Restart(member);
  }
}

TEST(EarlyCampaignTest, RestartedFollowersWaitForADistantLeader) {
  for (uint64_t seed = 1; seed <= 24; ++seed) {
    const auto cluster = EarlyCluster(seed);
    const Term term = cluster->status(k1).term;
    RestartFollowersApart(*cluster);
    cluster->RunFor(Milliseconds(750));
    cluster->Heal();
    cluster->RunFor(Seconds(3));
    EXPECT_EQ(cluster->Leader(), k1) << seed;
    EXPECT_EQ(cluster->status(k2).term, term) << seed;
  }
}

TEST(EarlyCampaignTest, RestartedFollowersReplaceALeaderThatStaysSilent) {
  for (uint64_t seed = 1; seed <= 24; ++seed) {
    const auto cluster = EarlyCluster(seed);
    RestartFollowersApart(*cluster);
    cluster->RunFor(Seconds(2));
    EXPECT_THAT(cluster->Leader(), testing::AnyOf(k2, k3)) << seed;
  }
}

// Lets three seconds pass in which no message of the leader arrives whole.
void RunWithLargeMessages(TestCluster& cluster, bool bytes_arrive) {
  for (NodeId follower : {k2, k3}) cluster.Cut(k1, follower);
  for (int tick = 0; tick < 15; ++tick) {
    for (NodeId follower : {k2, k3}) {
      if (bytes_arrive) cluster.Step(follower, PeerSending{k1});
    }
    cluster.RunFor(Milliseconds(200));
  }
}

TEST(LargeMessageTest, ALeaderStaysWhileItsMessageArrives) {
  const auto cluster = EarlyCluster(1);
  RunWithLargeMessages(*cluster, /*bytes_arrive=*/true);
  EXPECT_EQ(cluster->Leader(), k1);
  EXPECT_THAT(cluster->problems(), IsEmpty());
}

TEST(LargeMessageTest, ALeaderIsReplacedIfNoByteArrives) {
  const auto cluster = EarlyCluster(1);
  RunWithLargeMessages(*cluster, /*bytes_arrive=*/false);
  EXPECT_THAT(cluster->Leader(), testing::AnyOf(k2, k3));
}

TEST(EarlyCampaignTest, LeavesAVoteTimeForSlowDisks) {
  const auto cluster = EarlyCluster(1);
  for (NodeId member : {k1, k2, k3}) cluster->Crash(member);
  for (NodeId member : {k1, k2}) cluster->Restart(member);
  cluster->Step(k1, PeerUnreachable{k3});
  cluster->TimeOut(k1);
  cluster->FinishWrite(k1);
  ASSERT_TRUE(cluster->Deliver(k1, k2) && cluster->Deliver(k2, k1));
  cluster->Advance(Milliseconds(450));
  cluster->Step(k1, Woke{});
  EXPECT_EQ(cluster->status(k1).role, RoleName::kCandidate);
}

TEST(EarlyCampaignTest, DoesNotDisturbALeaderAndEndsWithItsFirstMessage) {
  const auto cluster = EarlyCluster(1);
  const Term term = cluster->status(k1).term;
  cluster->Crash(k3);
  cluster->Cut(k1, k3);
  cluster->Restart(k3);
  cluster->RunFor(Milliseconds(250));
  EXPECT_EQ(cluster->status(k3).role, RoleName::kPreCandidate);
  cluster->Heal();
  cluster->RunFor(Milliseconds(200));
  cluster->Cut(k1, k3);
  cluster->RunFor(Milliseconds(800));
  EXPECT_EQ(cluster->status(k3).leader, k1);
  EXPECT_EQ(cluster->status(k1).term, term);
}

}  // namespace
}  // namespace conclave::raft
