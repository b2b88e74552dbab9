#include "server/membership/leader/autopilot_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::server {
namespace {

using Kind = Admission::Kind;

// Three healthy voters. Member N has the name nN and the peer URL http://nN:2380.
class AutopilotRulesTest : public ::testing::Test {
 protected:
  AutopilotRulesTest() {
    for (uint64_t id = 1; id <= 3; ++id) AddMember(id);
  }

  static std::string UrlOf(uint64_t id) { return "http://n" + std::to_string(id) + ":2380"; }

  static peerpb::JoinRequest NodeAt(uint64_t place, bool replica = false) {
    peerpb::JoinRequest node;
    node.set_name("n" + std::to_string(place));
    node.add_peer_urls(UrlOf(place));
    node.set_replica(replica);
    return node;
  }

  void AddMember(uint64_t id, bool replica = false) {
    MemberView view{.member = {}, .votes = !replica, .connected = true, .removable = true};
    view.member.set_id(id);
    view.member.set_name("n" + std::to_string(id));
    view.member.add_peerurls(UrlOf(id));
    view.member.set_islearner(replica);
    cluster_.members.push_back(view);
    if (replica) cluster_.roster.replicas.insert(id);
  }

  void Disconnect(uint64_t id, Duration time) {
    cluster_.members[id - 1].connected = false;
    cluster_.members[id - 1].unreachable_for = time;
  }

  Kind KindFor(const peerpb::JoinRequest& node) const { return Admit(cluster_, node).kind; }

  ClusterView cluster_{
      .roster = {.size = 3, .formed = true}, .replace_after = Seconds(60), .replicas_max = 1};
};

TEST_F(AutopilotRulesTest, AVacancyIsFilledWhileEnoughVotersAreConnected) {
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kSpare);
  cluster_.roster.size = 5;
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kAdd);
  Disconnect(3, Seconds(1));
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kWait);
}

TEST_F(AutopilotRulesTest, AClusterWithoutARosterAdmitsNoNode) {
  cluster_.roster = {};
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kWait);
}

TEST_F(AutopilotRulesTest, AnEmptyNodeReplacesTheUnreachableMemberAtItsUrl) {
  EXPECT_EQ(KindFor(NodeAt(2)), Kind::kWait);
  Disconnect(2, kLostDiskAfter - Milliseconds(1));
  EXPECT_EQ(KindFor(NodeAt(2)), Kind::kWait);
  Disconnect(2, kLostDiskAfter);
  EXPECT_EQ(KindFor(NodeAt(2)), Kind::kRemoveFirst);
  EXPECT_EQ(Admit(cluster_, NodeAt(2)).member, 2u);
  EXPECT_EQ(KindFor(NodeAt(2, /*replica=*/true)), Kind::kWait);
  cluster_.members[1].removable = false;
  EXPECT_EQ(KindFor(NodeAt(2)), Kind::kWait);
}

TEST_F(AutopilotRulesTest, ASpareReplacesAVoterOnlyAfterReplaceAfter) {
  Disconnect(3, Seconds(59));
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kSpare);
  Disconnect(3, Seconds(60));
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kRemoveFirst);
  EXPECT_EQ(Admit(cluster_, NodeAt(4)).member, 3u);
  cluster_.replace_after = Duration::zero();
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kSpare);
}

TEST_F(AutopilotRulesTest, NoVoterIsReplacedDuringAnotherReplacementOrWithASurplus) {
  Disconnect(3, Seconds(60));
  cluster_.members[1].votes = false;
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kSpare);
  EXPECT_FALSE(HasAllVoters(cluster_));
  cluster_.members[1].votes = true;
  cluster_.roster.size = 2;
  EXPECT_EQ(KindFor(NodeAt(4)), Kind::kSpare);
  EXPECT_TRUE(HasAllVoters(cluster_));
}

TEST_F(AutopilotRulesTest, ANodeWithAMembersNameCanReplaceOnlyThatMember) {
  peerpb::JoinRequest node = NodeAt(4);
  node.set_name("n2");
  Disconnect(3, Seconds(60));
  EXPECT_THAT(Admit(cluster_, node).reason, ::testing::HasSubstr("n2 (2) has the same name"));
  Disconnect(2, Seconds(60));
  EXPECT_EQ(Admit(cluster_, node).member, 2u);
}

TEST_F(AutopilotRulesTest, AMemberListedByHostNameIsReplacedByItsMachineAtAnIpAddress) {
  peerpb::JoinRequest node = NodeAt(2);
  node.set_peer_urls(0, "http://10.0.0.2:2380");
  EXPECT_THAT(Admit(cluster_, node).reason, ::testing::HasSubstr("has the same name"));
  Disconnect(2, kLostDiskAfter);
  EXPECT_EQ(Admit(cluster_, node).member, 2u);
  cluster_.members[1].member.set_peerurls(0, "http://n2.example.com:2380");
  EXPECT_EQ(Admit(cluster_, node).member, 2u);
  cluster_.members[1].member.set_peerurls(0, "http://n22:2380");
  EXPECT_EQ(KindFor(node), Kind::kWait);
}

TEST_F(AutopilotRulesTest, ReplicasJoinAFormedClusterUpToTheLimit) {
  cluster_.roster.formed = false;
  EXPECT_EQ(KindFor(NodeAt(4, /*replica=*/true)), Kind::kWait);
  cluster_.roster.formed = true;
  Disconnect(3, Seconds(60));
  EXPECT_EQ(KindFor(NodeAt(4, /*replica=*/true)), Kind::kAdd);
  AddMember(4, /*replica=*/true);
  EXPECT_EQ(KindFor(NodeAt(5, /*replica=*/true)), Kind::kWait);
}

TEST_F(AutopilotRulesTest, OnlyAReplicaIsRemovedWithoutAReplacement) {
  AddMember(4, /*replica=*/true);
  Disconnect(3, Seconds(60));
  Disconnect(4, Seconds(59));
  EXPECT_EQ(DeadReplica(cluster_), std::nullopt);
  Disconnect(4, Seconds(60));
  EXPECT_EQ(DeadReplica(cluster_), std::optional<uint64_t>(4));
}

TEST_F(AutopilotRulesTest, ASpareThatCannotHoldTheStoreReplacesNoVoter) {
  Disconnect(3, Seconds(60));
  cluster_.quota_bytes = 1000;
  cluster_.kept_bytes = 990;
  cluster_.disk_bytes = 640 << 20;
  peerpb::JoinRequest node = NodeAt(4);
  EXPECT_EQ(KindFor(node), Kind::kRemoveFirst) << "an earlier release reports nothing";
  node.set_quota_bytes(1000);
  node.set_free_bytes(768 << 20);
  EXPECT_EQ(KindFor(node), Kind::kRemoveFirst) << "it is no worse than the voters";
  node.set_quota_bytes(900);
  EXPECT_EQ(KindFor(node), Kind::kBlocked);
  cluster_.kept_bytes = 720;
  EXPECT_EQ(KindFor(node), Kind::kRemoveFirst);
  node.set_free_bytes(767 << 20);
  EXPECT_EQ(KindFor(node), Kind::kBlocked);
}

TEST_F(AutopilotRulesTest, SeatsGoByZoneThenByQuotaThenByTheOrderOfJoin) {
  cluster_.join_urls = {UrlOf(5), UrlOf(4)};
  peerpb::JoinRequest first = NodeAt(5);
  peerpb::JoinRequest second = NodeAt(4);
  EXPECT_LT(SeatOrder(cluster_, first), SeatOrder(cluster_, second));
  EXPECT_LT(SeatOrder(cluster_, second), SeatOrder(cluster_, NodeAt(0)));
  first.set_quota_bytes(1);
  EXPECT_LT(SeatOrder(cluster_, second), SeatOrder(cluster_, first));
  for (MemberView& view : cluster_.members) view.zone = view.member.name();
  first.set_zone("n3");
  second.set_zone("n1");
  EXPECT_LT(SeatOrder(cluster_, second), SeatOrder(cluster_, first));
  Disconnect(3, Seconds(60));
  EXPECT_LT(SeatOrder(cluster_, first), SeatOrder(cluster_, second));
}

}  // namespace
}  // namespace conclave::server
