// Machines that come and go in a simulated world, by the requests of a client.
#include "jepsen-style-tests/workload/membership.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "jepsen-style-tests/workload/session.h"
#include "jepsen-style-tests/workload/test_world.h"

namespace conclave::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class MembershipTest : public testing::Test {
 protected:
  MembershipTest() : test_(7), session_(&world(), &test_.history(), PatientSession(), Random(7)) {
    EXPECT_TRUE(test_.RunUntilLed());
    test_.Run(Seconds(6));  // until connections count as steady
  }

  World& world() { return test_.world(); }

  Co<void> AddVoter() {
    const auto added = co_await session_.MemberAdd("http://m4:2380", /*learner=*/false);
    EXPECT_TRUE(added.ok()) << added.status;
    id_ = added.response.member().id();
  }
  Co<void> Remove(uint64_t id) {
    const auto removed = co_await session_.MemberRemove(id);
    EXPECT_TRUE(removed.ok()) << removed.status;
  }
  uint64_t AFollower() {
    for (const size_t position : world().Serving()) {
      if (&world().member(position) != world().leader())
        return world().member(position).id().value();
    }
    return 0;
  }

  TestWorld test_;
  Session session_;
  uint64_t id_ = 0;
};

TEST_F(MembershipTest, AMachineJoinsAndServes) {
  ASSERT_TRUE(test_.RunUntilDone(AddVoter(), Seconds(20)));
  EXPECT_EQ(world().FindMember(raft::NodeId(id_)), nullptr);
  const size_t position = world().AddMachine(raft::NodeId(id_));
  EXPECT_EQ(position, 3u);
  world().StartMember(position);
  EXPECT_TRUE(test_.RunUntil([&] { return world().Serves(position); }, Seconds(20)));
  EXPECT_THAT(world().Members(), ElementsAre(0, 1, 2, 3));
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(MembershipTest, ARemovedMemberEndsItself) {
  const uint64_t id = AFollower();
  const Member& removed = world().member(raft::NodeId(id));
  ASSERT_TRUE(test_.RunUntilDone(Remove(id), Seconds(20)));
  test_.Run(Seconds(3));
  EXPECT_FALSE(removed.running());
  EXPECT_TRUE(removed.gone());
  EXPECT_THAT(world().Members(), SizeIs(2));
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(MembershipTest, OneOfThreeMayBeLostAndNoMore) {
  EXPECT_TRUE(world().MayLose(1));
  world().Retire(1);
  EXPECT_FALSE(world().AllWhole());
  EXPECT_TRUE(world().AllWhole(world().member(size_t{1}).id()));
  EXPECT_FALSE(world().MayLose(0));
  Random random(1);
  EXPECT_EQ(world().DrawCore(random), (std::set<size_t>{0, 2}));
}

TEST_F(MembershipTest, NothingMayBeLostWhileAChangeIsUnderWay) {
  world().ChangeBegins();
  EXPECT_FALSE(world().MayLose(1));
  Random random(1);
  EXPECT_THAT(world().DrawCore(random), SizeIs(3));
  world().ChangeEnds(/*outcome_known=*/false);
  EXPECT_TRUE(world().ChangesUnderWay());
  test_.Run(Seconds(60));
  EXPECT_TRUE(world().MayLose(1));
}

// Its vote may come at any moment, and the cluster may then be unable to do without it.
TEST_F(MembershipTest, AMemberThatIsAboutToGetItsVoteMayNotBeLost) {
  world().ChangeBegins();
  ASSERT_TRUE(test_.RunUntilDone(AddVoter(), Seconds(20)));
  world().ChangeEnds(/*outcome_known=*/true);
  const size_t position = world().AddMachine(raft::NodeId(id_));
  test_.Run(Seconds(1));
  ASSERT_TRUE(world().configuration().IsLearner(raft::NodeId(id_)));
  EXPECT_FALSE(world().MayLose(position));
  world().StartMember(position);
  test_.Run(Seconds(20));
  EXPECT_TRUE(world().MayLose(position)) << "it is one of four voters";
}

TEST_F(MembershipTest, APromotionThatWaitsBehindTheRemovalFails) {
  ASSERT_TRUE(test_.RunUntilDone(AddVoter(), Seconds(20)));
  test_.Run(Seconds(1));
  const raft::NodeId id(id_);
  Member& leader = *world().leader();
  std::vector<bool> succeeded;
  leader.lane().Deliver([&] {
    etcdserverpb::MemberRemoveRequest request;  // a promotion has the same field
    request.set_id(id_);
    const auto note = [&](const kv::ApplyResult& result) {
      succeeded.push_back(result.status.ok());
    };
    server::MemberList& members = leader.node().members();
    members.Change(kv::CommandKind::kMemberRemove, request.SerializeAsString(),
                   {{raft::MemberChangeKind::kRemove, id}}, note);
    members.Change(kv::CommandKind::kMemberPromote, request.SerializeAsString(),
                   {{raft::MemberChangeKind::kAddVoter, id}}, note);
  });
  test_.Run(Seconds(10));
  EXPECT_THAT(succeeded, testing::UnorderedElementsAre(true, false));
  EXPECT_FALSE(leader.node().core().configuration().Contains(id));
}

TEST_F(MembershipTest, AMemberWithoutAMachineIsGivenNoVote) {
  ASSERT_TRUE(test_.RunUntilDone(AddVoter(), Seconds(20)));
  test_.Run(Seconds(1));
  EXPECT_THAT(MembersToGiveVotes(world(), *world().leader()), IsEmpty());
  world().AddMachine(raft::NodeId(id_));
  EXPECT_THAT(MembersToGiveVotes(world(), *world().leader()), ElementsAre(id_));
}

// A member whose engine was damaged, and which has fetched the state from another member since.
class RestoredMemberTest : public testing::Test {
 protected:
  static WorldOptions ShortLogs() {
    WorldOptions options;
    options.member.node.log_keeper.entries_max = 2;
    options.member.node.core.tail_entries_max = 0;
    return options;
  }

  void SetUp() override {
    ASSERT_TRUE(test_.RunUntilServing());
    ASSERT_TRUE(test_.RunUntilDone(PutSome(), Seconds(20)));
    test_.Run(Seconds(1));
    member().End(EndOfProcess::kStop);
    ASSERT_TRUE(member().DamageEngine());
    test_.world().StartMember(0);
    ASSERT_TRUE(member().state_is_lost());
    ASSERT_TRUE(test_.RunUntil([this] { return !member().state_is_lost(); }, Seconds(20)));
  }

  Co<void> PutSome() {
    for (int i = 0; i < 10; ++i) co_await session_.Put("key", session_.UniqueValue());
  }
  Member& member() { return test_.world().member(size_t{0}); }

  TestWorld test_{7, ShortLogs()};
  Session session_{&test_.world(), &test_.history(), PatientSession(), Random(7)};
};

TEST_F(RestoredMemberTest, IsWholeWhileItIsDown) {
  member().End(EndOfProcess::kKill);
  EXPECT_TRUE(test_.world().IsWhole(0));
}

TEST_F(RestoredMemberTest, IsWholeAfterItLostPowerInAWrite) {
  member().disk().CrashAfter(0);
  member().BuryIfDead();
  ASSERT_FALSE(member().running());
  EXPECT_TRUE(test_.world().IsWhole(0));
}

}  // namespace
}  // namespace conclave::sim
