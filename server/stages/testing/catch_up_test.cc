#include "raft/replica/catch_up.h"

#include <gtest/gtest.h>

#include <utility>

#include "base/manual_executor.h"
#include "kvstore/errors.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

class CatchUpTest : public ::testing::Test {
 protected:
  void Start(const CatchUpOptions& options) {
    catch_up_ = std::make_unique<CatchUp>(
        options, &lane_,
        CatchUp::Seams{.read = [this](ReadGate::Done done) { read_ = std::move(done); },
                       .leader_known = [this] { return leader_known_; },
                       .over = [this] { ++told_; }});
    catch_up_->Start();
  }
  void Answer(const absl::Status& status) { std::exchange(read_, nullptr)(status); }

  ManualExecutor lane_;
  ReadGate::Done read_;
  bool leader_known_ = true;
  int told_ = 0;
  std::unique_ptr<CatchUp> catch_up_;
};

TEST_F(CatchUpTest, IsOverWhenAReadOfTheStartIsApplied) {
  Start({});
  lane_.Advance(Seconds(100));
  EXPECT_FALSE(catch_up_->is_over());
  Answer(kv::ErrTimeout());
  EXPECT_FALSE(catch_up_->is_over());
  lane_.Advance(Milliseconds(50));
  Answer(absl::OkStatus());  // asked again
  EXPECT_TRUE(catch_up_->is_over());
  lane_.Advance(Seconds(100));
  EXPECT_EQ(told_, 1);
}

TEST_F(CatchUpTest, WhoHadCaughtUpBeforeServesAfterAWhile) {
  Start({.before = true});
  lane_.Advance(Milliseconds(2999));
  EXPECT_FALSE(catch_up_->is_over());
  lane_.Advance(Milliseconds(1));
  EXPECT_TRUE(catch_up_->is_over());
  Answer(absl::OkStatus());
  EXPECT_EQ(told_, 1);
}

TEST_F(CatchUpTest, AtTheStartOfAClusterThereIsNothingToLackUntilSomebodyLeads) {
  Start({.founder = true});
  lane_.Advance(Seconds(100));
  EXPECT_FALSE(catch_up_->is_over()) << "the others have begun without it";
  leader_known_ = false;
  lane_.Advance(Seconds(3));
  EXPECT_TRUE(catch_up_->is_over());
}

// A whole cluster: the newcomer is slow to get its state, and until then it says so.
TEST(CatchUpOfNode, AMemberThatJoinsServesOnceItHasWhatWasCommitted) {
  TestCluster cluster(3, /*seed=*/1);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  for (size_t i = 0; i < 3; ++i) EXPECT_TRUE(cluster.node(i).may_serve());
  const size_t leader = cluster.leader();
  auto answer = std::make_shared<absl::Status>(absl::UnknownError("none"));
  cluster.Put(leader, "k", "v", answer);
  etcdserverpb::Member added;
  added.set_id(9);
  added.set_islearner(true);
  added.add_peerurls("http://m9:2380");
  cluster.node(leader).members().Change(
      kv::CommandKind::kMemberAdd, added.SerializeAsString(),
      {{raft::MemberChangeKind::kAddLearner, raft::NodeId(9)}},
      [](const kv::ApplyResult& r) { EXPECT_TRUE(r.status.ok()); });
  cluster.Run(Seconds(1));
  ASSERT_TRUE(answer->ok());
  const size_t joined = cluster.Join(raft::NodeId(9));
  EXPECT_FALSE(cluster.node(joined).may_serve());
  while (!cluster.node(joined).may_serve()) {
    ASSERT_LT(cluster.node(joined).lane()->Now().time_since_epoch(), Seconds(30));
    cluster.Run(Milliseconds(1));
  }
  EXPECT_EQ(cluster.Get(joined, "k"), "v");
  EXPECT_TRUE(cluster.node(joined).members().IsLearner());
}

// What it had applied is in its log, but whether that was committed only a quorum can say.
TEST(CatchUpOfNode, WithoutAQuorumAMemberThatCrashedEarlyDoesNotServeAnEmptyStore) {
  TestCluster cluster(3, /*seed=*/1);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  for (size_t i = 0; i < 3; ++i) cluster.Crash(i);
  cluster.Restart(0);
  ASSERT_EQ(cluster.store(0).applied_index(), 0u);
  cluster.Run(Seconds(60));
  EXPECT_FALSE(cluster.node(0).may_serve());
  cluster.Restart(1);
  cluster.Run(Seconds(10));
  EXPECT_TRUE(cluster.node(0).may_serve());
}

TEST(CatchUpOfNode, WithoutAQuorumARestartedMemberServesWhatItHas) {
  TestCluster cluster(3, /*seed=*/1);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  for (size_t i = 0; i < 3; ++i) cluster.Stop(i);
  cluster.Restart(0);
  cluster.Run(Milliseconds(2900));
  EXPECT_FALSE(cluster.node(0).may_serve());
  cluster.Run(Milliseconds(200));
  EXPECT_TRUE(cluster.node(0).may_serve());
}

}  // namespace
}  // namespace conclave::server
