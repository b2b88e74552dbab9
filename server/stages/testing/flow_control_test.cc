// Flow control in whole members. ApplyStage::Hold stands in for an engine that cannot keep up.
#include "raft/replica/flow_control.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "base/with_seeded_bug.h"
#include "kvstore/errors.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

using Answer = std::shared_ptr<absl::Status>;

constexpr size_t kValueBytes = 1000;
constexpr size_t kWindowPuts = 4;
constexpr size_t kFollowerPuts = 20;
constexpr int64_t kLease = 7;

Answer Pending() { return std::make_shared<absl::Status>(absl::UnknownError("pending")); }

size_t Count(const std::vector<Answer>& answers, const absl::Status& status) {
  return std::ranges::count_if(answers, [&](const Answer& answer) { return *answer == status; });
}

class FlowControlTest : public ::testing::Test {
 protected:
  void Start(FlowControlOptions flow = {}) {
    flow.window_bytes = kWindowPuts * kValueBytes;
    flow.follower_bytes_max = kFollowerPuts * kValueBytes;
    cluster_ = std::make_unique<TestCluster>(3, 1, NodeOptions{.flow = flow});
    ASSERT_TRUE(cluster_->RunUntilLeader());
    cluster_->Run(Seconds(1));
    leader_ = cluster_->leader();
    follower_ = (leader_ + 1) % 3;
    term_ = node(leader_).role().term;
  }

  Node& node(size_t member) { return cluster_->node(member); }
  size_t Unapplied(size_t member) {
    return node(member).core().last_index() - node(member).core().applied();
  }

  std::vector<Answer> Puts(size_t member, size_t count) {
    std::vector<Answer> answers;
    for (size_t i = 0; i < count; ++i) {
      cluster_->Put(member, "key", std::string(kValueBytes, 'v'), answers.emplace_back(Pending()));
    }
    return answers;
  }

  // Proposes a grant or a revoke of kLease, and lets it be replicated.
  Answer LeaseCommand(size_t member, kv::CommandKind kind) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(60);
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(kLease);
    const bool grants = kind == kv::CommandKind::kLeaseGrant;
    Answer answer = Pending();
    node(member).Propose(kind, grants ? grant.SerializeAsString() : revoke.SerializeAsString(),
                         [answer](const kv::ApplyResult& result) { *answer = result.status; });
    cluster_->Run(Milliseconds(50));
    return answer;
  }

  Answer ReadForRenewal() {
    Answer answer = Pending();
    node(leader_).ReadForRenewal(kLease,
                                 [answer](const absl::Status& status) { *answer = status; });
    cluster_->Run(Milliseconds(50));
    return answer;
  }

  std::unique_ptr<TestCluster> cluster_;
  size_t leader_ = 0;
  size_t follower_ = 0;
  raft::Term term_;
};

TEST_F(FlowControlTest, ASlowLeaderMakesItsOwnWritersWait) {
  Start();
  node(leader_).apply().Hold();
  const std::vector<Answer> puts = Puts(leader_, 100);
  cluster_->Run(Milliseconds(500));
  EXPECT_EQ(Unapplied(leader_), kWindowPuts);
  cluster_->Run(Seconds(5));
  EXPECT_EQ(Unapplied(leader_), kWindowPuts) << "there is still room for forwarded writes";
  node(leader_).apply().Release();
  cluster_->Run(Seconds(1));
  EXPECT_EQ(Count(puts, absl::OkStatus()), puts.size());
  EXPECT_EQ(node(leader_).role().term, term_);
}

TEST_F(FlowControlTest, ASlowLeaderDefersForwardedWritesButNotControlCommands) {
  Start();
  node(leader_).apply().Hold();
  const std::vector<Answer> puts = Puts(follower_, 100);
  cluster_->Run(Milliseconds(500));
  EXPECT_LE(Unapplied(leader_), 3 * kWindowPuts);
  EXPECT_TRUE(LeaseCommand(follower_, kv::CommandKind::kLeaseGrant)->ok());
  node(leader_).apply().Release();
  cluster_->Run(Seconds(1));
  EXPECT_EQ(Count(puts, absl::OkStatus()), puts.size());
}

TEST_F(FlowControlTest, WritesOfTheLeaderAndOfFollowersShareASlowEngine) {
  Start();
  const std::vector<Answer> own = Puts(leader_, 1000);
  const std::vector<Answer> forwarded = Puts(follower_, 1000);
  for (int i = 0; i < 20; ++i) {
    node(leader_).apply().Hold();
    cluster_->Run(Milliseconds(100));
    node(leader_).apply().Release();
    cluster_->Run(Duration::zero());
  }
  EXPECT_GE(Count(own, absl::OkStatus()), 10 * kWindowPuts);
  EXPECT_GE(Count(forwarded, absl::OkStatus()), 10 * kWindowPuts);
}

TEST_F(FlowControlTest, DeferredWritesAreRetriedAtTheNextLeader) {
  Start();
  const size_t slow = leader_;
  node(slow).apply().Hold();
  const std::vector<Answer> puts = Puts(follower_, 30);
  cluster_->Run(Milliseconds(500));
  node(slow).transfer().MoveTo(node((slow + 2) % 3).id(), [](const absl::Status&) {});
  cluster_->Run(Seconds(1));
  EXPECT_EQ(Count(puts, absl::OkStatus()), puts.size());
  EXPECT_EQ(cluster_->store(follower_).revision(), 1 + 30) << "each is applied once";
}

TEST_F(FlowControlTest, ALeaderWhoseEngineIsStuckTransfersItsLeadership) {
  Start();
  node(leader_).apply().Hold();
  Puts(follower_, 30);
  cluster_->Run(Seconds(9));
  EXPECT_EQ(cluster_->leader(), leader_);
  cluster_->Run(Seconds(2));
  EXPECT_NE(cluster_->leader(), leader_);
  const std::vector<Answer> puts = Puts(follower_, 1);
  cluster_->Run(Seconds(1));
  EXPECT_TRUE(puts[0]->ok());
}

TEST_F(FlowControlTest, ALeaderStaysIfEveryEngineIsStuck) {
  Start();
  const raft::Term term = node(leader_).core().term();
  for (size_t member = 0; member < cluster_->size(); ++member) node(member).apply().Hold();
  for (size_t member = 0; member < cluster_->size(); ++member) Puts(member, 30);
  cluster_->Run(Seconds(35));
  ASSERT_GE(Unapplied(leader_), 2 * kWindowPuts);
  EXPECT_EQ(node(leader_).core().term(), term);
}

TEST_F(FlowControlTest, ForwardedWritesAreRejectedWhenTooManyAreDeferred) {
  Start({.deferred_bytes_max = kValueBytes});
  node(leader_).apply().Hold();
  const std::vector<Answer> puts = Puts(follower_, 100);
  cluster_->Run(Seconds(3));
  EXPECT_GT(Count(puts, kv::ErrTooManyRequests()), 0u);
  EXPECT_LE(Unapplied(leader_), 3 * kWindowPuts);
}

TEST_F(FlowControlTest, ControlCommandsAreRejectedBeyondTheLargestBacklog) {
  Start({.backlog_bytes_max = kValueBytes});
  node(leader_).apply().Hold();
  Puts(leader_, 2);
  cluster_->Run(Milliseconds(50));
  EXPECT_EQ(*LeaseCommand(leader_, kv::CommandKind::kLeaseGrant), kv::ErrTooManyRequests());
}

TEST_F(FlowControlTest, ASlowFollowerStopsTakingEntriesAndCatchesUpLater) {
  Start();
  node(follower_).apply().Hold();
  const std::vector<Answer> puts = Puts(leader_, 200);
  cluster_->Run(Seconds(3));
  EXPECT_EQ(Count(puts, absl::OkStatus()), puts.size());
  EXPECT_LE(Unapplied(follower_), kFollowerPuts + kWindowPuts);
  node(follower_).apply().Release();
  cluster_->Run(Milliseconds(500));
  EXPECT_EQ(cluster_->store(follower_).revision(), cluster_->store(leader_).revision());
}

TEST_F(FlowControlTest, ASlowFollowerStillAnswersHeartbeatsAndVotes) {
  Start();
  const size_t other = (leader_ + 2) % 3;
  node(follower_).apply().Hold();
  Puts(leader_, 200);
  cluster_->Run(Seconds(1));
  cluster_->Cut(leader_, other);
  cluster_->Run(Seconds(5));
  EXPECT_TRUE(node(leader_).leading()) << "the slow follower completes its quorum";
  EXPECT_EQ(node(leader_).role().term, term_);
  cluster_->Crash(leader_);
  ASSERT_TRUE(cluster_->RunUntilLeader());
  EXPECT_EQ(cluster_->leader(), other);
}

// Returns a backlog of one entry that exceeds kLimitsBelowOneValue.
Backlog OneValue() {
  raft::RecoveredState recovered;
  recovered.entries = {{raft::Term(1), raft::LogIndex(1), raft::EntryKind::kNoop,
                        Bytes::Copy(std::string(kValueBytes, 'v'))}};
  return Backlog(recovered);
}

constexpr FlowControlOptions kLimitsBelowOneValue = {.window_bytes = 1, .follower_bytes_max = 1};

TEST_F(FlowControlTest, AMemberWithALongBacklogClaimsNoPriority) {
  Start();
  Backlog backlog = OneValue();
  const FlowControl flow(kLimitsBelowOneValue, &node(follower_).core(), &backlog, nullptr, nullptr,
                         [] { return false; });
  const auto claimed = [&] {
    raft::HeartbeatResponse response;
    response.priority = 5;
    std::vector<raft::Message> messages = {
        {node(follower_).id(), node(leader_).id(), term_, response}};
    flow.WithholdPriority(messages);
    return std::get<raft::HeartbeatResponse>(messages[0].body).priority;
  };
  EXPECT_EQ(claimed(), 0u);
  backlog.OnApplied(raft::LogIndex(1));
  EXPECT_EQ(claimed(), 5u);
}

TEST_F(FlowControlTest, ASlowFollowerAnswersARepeatedProbeWithoutTakingItsEntries) {
  Start();
  node(follower_).apply().Hold();
  Puts(leader_, 1);
  cluster_->Run(Milliseconds(500));
  const Backlog backlog = OneValue();
  FlowControl flow(kLimitsBelowOneValue, &node(follower_).core(), &backlog, nullptr, nullptr,
                   [] { return false; });
  const auto append_after = [&](uint64_t index) {
    raft::AppendRequest request;
    request.prev_index = raft::LogIndex(index);
    request.entries = {{term_, raft::LogIndex(index + 1), raft::EntryKind::kNoop, Bytes()}};
    return raft::Message{node(leader_).id(), node(follower_).id(), term_, request};
  };
  raft::Message probe = append_after(7);
  EXPECT_FALSE(flow.Admit(probe));
  probe = append_after(7);
  ASSERT_TRUE(flow.Admit(probe));
  EXPECT_TRUE(std::get<raft::AppendRequest>(probe.body).entries.empty());
  raft::Message next = append_after(8);
  EXPECT_FALSE(flow.Admit(next));
}

TEST_F(FlowControlTest, AFollowerWithAnUncommittedBacklogKeepsTakingEntries) {
  Start();
  cluster_->Isolate(leader_);
  auto large = Pending();
  cluster_->Put(leader_, "key", std::string(2 * kFollowerPuts * kValueBytes, 'v'), large);
  cluster_->Run(Seconds(5));
  const std::vector<Answer> puts = Puts(follower_, 1);
  cluster_->Heal();
  cluster_->Run(Seconds(1));
  EXPECT_TRUE(puts[0]->ok());
  EXPECT_EQ(node(leader_).core().applied(), node(follower_).core().applied());
}

TEST_F(FlowControlTest, ARenewalDoesNotWaitForUnappliedWrites) {
  Start();
  ASSERT_TRUE(LeaseCommand(leader_, kv::CommandKind::kLeaseGrant)->ok());
  node(leader_).apply().Hold();
  Puts(leader_, 100);
  cluster_->Run(Milliseconds(50));
  EXPECT_TRUE(ReadForRenewal()->ok());
}

TEST_F(FlowControlTest, ARenewalWaitsForAnUnappliedGrantOrRevokeOfItsLease) {
  Start();
  for (const auto kind : {kv::CommandKind::kLeaseGrant, kv::CommandKind::kLeaseRevoke}) {
    node(leader_).apply().Hold();
    ASSERT_TRUE(LeaseCommand(follower_, kind)->ok());
    const Answer renewal = ReadForRenewal();
    EXPECT_EQ(*renewal, *Pending());
    node(leader_).apply().Release();
    cluster_->Run(Milliseconds(50));
    EXPECT_TRUE(renewal->ok());
  }
}

TEST_F(FlowControlTest, TheMutantRenewsARevokedLease) {
  const WithSeededBug bug(SeededBug::kRevokedLeaseRenewed);
  Start();
  ASSERT_TRUE(LeaseCommand(leader_, kv::CommandKind::kLeaseGrant)->ok());
  node(leader_).apply().Hold();
  ASSERT_TRUE(LeaseCommand(follower_, kv::CommandKind::kLeaseRevoke)->ok());
  EXPECT_TRUE(ReadForRenewal()->ok());
}

}  // namespace
}  // namespace conclave::server
