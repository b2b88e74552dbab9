// Who may end a lease, and when (etcd-v3-behaviour.md section 7).
#include "server/stages/lease_stage.h"

#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/manual_executor.h"
#include "base/random.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/stages/etcd_errors.h"

namespace conclave::server {
namespace {

using raft::NodeId;
using raft::RoleName;
using raft::Term;

constexpr NodeId kSelf{1};

class LeaseStageTest : public ::testing::Test {
 protected:
  void Lead(uint64_t term) { Change(RoleName::kLeader, term, kSelf); }
  void Follow(uint64_t term) { Change(RoleName::kFollower, term, NodeId(2)); }

  // Another one has led for long.
  void FollowForLong(uint64_t term) {
    Follow(term);
    lane_.Advance(Seconds(3600));
  }

  void Change(RoleName role, uint64_t term, NodeId leader) {
    const raft::RoleChange change{.role = role, .term = Term(term), .leader = leader};
    queue_.OnRoleChange(change);
    stage_.OnRoleChange(change);
  }

  void Grant(int64_t id, int64_t ttl_seconds) {
    kv::WriteBatch batch;
    ASSERT_TRUE(lessor_.Grant(id, ttl_seconds, /*index=*/1, batch).ok());
    engine_.Write(batch);
  }

  // The leases whose revoke is proposed now in `term`.
  std::vector<int64_t> Revoked(uint64_t term, bool leading = true) {
    std::vector<int64_t> ids;
    for (const raft::Proposal& proposal : queue_.TakeProposals(Term(term), leading)) {
      const auto command = kv::DecodeCommand(proposal.payload.view());
      EXPECT_EQ(command->header.kind, kv::CommandKind::kLeaseRevoke);
      etcdserverpb::LeaseRevokeRequest request;
      EXPECT_TRUE(request.ParseFromArray(command->request.data(),
                                         static_cast<int>(command->request.size())));
      ids.push_back(request.id());
    }
    return ids;
  }

  // The proposals of the leader of `term` are taken, committed and applied, as the apply stage does
  // it; returns how many there were.
  size_t CommitProposals(uint64_t term) {
    const auto proposals = queue_.TakeProposals(Term(term), /*leading=*/true);
    std::vector<kv::CommandHeader> headers;
    for (const raft::Proposal& proposal : proposals) {
      const auto command = kv::DecodeCommand(proposal.payload.view());
      ApplyCommand(*command);
      headers.push_back(command->header);
    }
    for (const kv::CommandHeader& header : headers) proposer_.Complete(header, {});
    if (!proposals.empty()) stage_.OnApplied(Term(term));
    return proposals.size();
  }

  void ApplyCommand(const kv::Command& command) {
    kv::WriteBatch batch;
    if (command.header.kind == kv::CommandKind::kLeaseRevoke) {
      etcdserverpb::LeaseRevokeRequest request;
      ASSERT_TRUE(request.ParseFromString(std::string(command.request)));
      ASSERT_TRUE(lessor_.Revoke(request.id(), batch).ok());
    } else {
      ASSERT_EQ(command.header.kind, kv::CommandKind::kLeaseCheckpoint);
      etcdserverpb::LeaseCheckpointRequest request;
      ASSERT_TRUE(request.ParseFromString(std::string(command.request)));
      kv::LeaseCheckpoints checkpoints{.leases = {}, .newest_grant = request.newest_grant()};
      for (const auto& lease : request.checkpoints()) {
        checkpoints.leases.push_back({lease.id(), lease.remaining_ttl()});
      }
      checkpoint_sizes_.push_back(checkpoints.leases.size());
      lessor_.Checkpoint(checkpoints, batch);
    }
    engine_.Write(batch);
  }

  std::vector<size_t> checkpoint_sizes_;
  ManualExecutor lane_;
  kv::MemoryEngine engine_;
  kv::Lessor lessor_{&engine_};
  Proposer queue_{{.member = kSelf, .errors = EtcdErrors()}, &lane_, [] {}};
  CommandProposer proposer_{&queue_};
  LeaseStage stage_{{.extend_on_promotion = Seconds(1)}, &lane_, &lessor_, &proposer_};
};

TEST_F(LeaseStageTest, LeaderRevokesWhatHasRunOutAndNotEarlier) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 5);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(4999));
  EXPECT_TRUE(Revoked(1).empty());
  lane_.Advance(Milliseconds(500));
  EXPECT_EQ(Revoked(1), std::vector<int64_t>{10});
}

TEST_F(LeaseStageTest, NewLeaderStartsNothingBeforeAnEntryOfItsTermIsApplied) {
  Grant(10, 2);
  Lead(3);
  stage_.OnApplied(Term(2));
  EXPECT_FALSE(lessor_.promoted());
  stage_.OnApplied(Term(3));
  EXPECT_TRUE(lessor_.promoted());
}

TEST_F(LeaseStageTest, NewLeaderGivesEveryLeaseItsFullTimeAndTheExtension) {
  FollowForLong(1);
  Grant(10, 5);
  Lead(2);
  stage_.OnApplied(Term(2));
  lane_.Advance(Milliseconds(5900));
  EXPECT_TRUE(Revoked(2).empty());
  lane_.Advance(Milliseconds(600));
  EXPECT_EQ(Revoked(2), std::vector<int64_t>{10});
}

TEST_F(LeaseStageTest, FollowerRevokesNothing) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  Follow(2);
  EXPECT_FALSE(lessor_.promoted());
  lane_.Advance(Seconds(60));
  EXPECT_TRUE(Revoked(2, /*leading=*/false).empty());
}

TEST_F(LeaseStageTest, RevokeOfADeposedLeaderIsNeverPassedOn) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(2500));  // proposed, but raft has not taken it yet
  ASSERT_EQ(queue_.pending(), 1u);
  EXPECT_TRUE(Revoked(2, /*leading=*/false).empty());
  EXPECT_EQ(queue_.pending(), 0u);
}

// As while leadership is handed over to a member that then does not take it.
TEST_F(LeaseStageTest, RevokeThatRaftRefusesIsSoonProposedAgain) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(2500));
  const auto proposals = queue_.TakeProposals(Term(1), /*leading=*/true);
  ASSERT_EQ(proposals.size(), 1u);
  queue_.OnFailed({{proposals[0].id, raft::RejectReason::kTransferring}});
  lane_.Advance(Milliseconds(500));
  EXPECT_EQ(Revoked(1), std::vector<int64_t>{10});
}

// As after a long pause of the process: the request's time is over before raft was asked.
// The revoke names no user, and authentication was enabled before it was applied.
TEST_F(LeaseStageTest, RevokeThatIsRejectedForLackOfAUserIsProposedAgain) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(2500));
  const auto proposals = queue_.TakeProposals(Term(1), /*leading=*/true);
  ASSERT_EQ(proposals.size(), 1u);
  proposer_.Complete(kv::DecodeCommand(proposals[0].payload.view())->header,
                     {.status = kv::ErrUserNameEmpty(), .response = {}});
  lane_.Advance(Milliseconds(500));
  EXPECT_EQ(Revoked(1), std::vector<int64_t>{10});
}

// Nothing reports the result of a revoke that is applied after its timeout.
TEST_F(LeaseStageTest, RevokeThatFailsAfterItsTimeoutIsRepeatedOnlyOnceTheLogHasPassedIt) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(2500));
  ASSERT_EQ(Revoked(1), std::vector<int64_t>{10});
  for (int step = 0; step < 80; ++step) lane_.Advance(Milliseconds(100));
  EXPECT_EQ(CommitProposals(1), 1u);
  EXPECT_EQ(checkpoint_sizes_, std::vector<size_t>{0});
  lane_.Advance(Milliseconds(500));
  EXPECT_EQ(Revoked(1), std::vector<int64_t>{10});
}

TEST_F(LeaseStageTest, RevokeThatWasNeverProposedIsTriedAgain) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(9500));  // due after 2 s, given up 7 s later
  EXPECT_EQ(queue_.failed_total(), 1u);
  lane_.Advance(Milliseconds(500));
  EXPECT_EQ(Revoked(1), std::vector<int64_t>{10});
}

// A second revoke might end a lease that was granted under the same id meanwhile.
TEST_F(LeaseStageTest, RevokeWhoseEntryMayStillBeAppliedIsNotRepeated) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 2);
  stage_.OnApplied(Term(1));
  lane_.Advance(Seconds(3));
  EXPECT_EQ(Revoked(1).size(), 1u);
  // Far beyond the proposer's timeout, while nothing is applied.
  for (int second = 0; second < 60; ++second) {
    lane_.Advance(Seconds(1));
    for (const raft::Proposal& proposal : queue_.TakeProposals(Term(1), /*leading=*/true)) {
      EXPECT_EQ(kv::KindOf(proposal.payload.view()), kv::CommandKind::kLeaseCheckpoint);
    }
  }
}

// ---- Pacing. ----

TEST_F(LeaseStageTest, ManyThatRunOutTogetherAreRevokedAFewAtATime) {
  Lead(1);
  stage_.OnApplied(Term(1));
  constexpr size_t kLeases = 12'000;
  for (size_t id = 1; id <= kLeases; ++id) Grant(static_cast<int64_t>(id), 10);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(9999));
  EXPECT_EQ(CommitProposals(1), 0u);
  Duration taken{};
  while (lessor_.size() > 0 && taken < Seconds(10)) {
    lane_.Advance(Milliseconds(5));
    taken += Milliseconds(5);
    ASSERT_LE(CommitProposals(1), 60u) << "whatever is proposed beside them waits for no more";
  }
  EXPECT_EQ(lessor_.size(), 0u);
  EXPECT_GE(taken, Milliseconds(990)) << "12,000 a second";
  EXPECT_LE(taken, Milliseconds(1020));
}

TEST_F(LeaseStageTest, RevokesWaitWhileManyAreNotAppliedYet) {
  Lead(1);
  stage_.OnApplied(Term(1));
  for (int64_t id = 1; id <= 2000; ++id) Grant(id, 10);
  stage_.OnApplied(Term(1));
  lane_.Advance(Seconds(14));
  EXPECT_EQ(queue_.pending(), 1024u);
  EXPECT_EQ(CommitProposals(1), 1024u);
  lane_.Advance(Milliseconds(5));
  EXPECT_EQ(queue_.pending(), 60u) << "and they go on";
}

// ---- Checkpoints. ----

TEST_F(LeaseStageTest, ManyCheckpointsShareAnEntry) {
  Lead(1);
  stage_.OnApplied(Term(1));
  for (int64_t id = 1; id <= 2500; ++id) Grant(id, 100);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(49'999));
  EXPECT_EQ(CommitProposals(1), 0u) << "nothing before half is gone";
  for (int i = 0; i < 29; ++i) {
    lane_.Advance(Seconds(1));
    EXPECT_LE(CommitProposals(1), 1u);
  }
  EXPECT_EQ(checkpoint_sizes_, (std::vector<size_t>{1000, 1000, 500})) << "one each second";
  Change(RoleName::kLeader, 2, kSelf);
  stage_.OnApplied(Term(2));
  EXPECT_EQ(lessor_.Remaining(1, lane_.Now()), 50) << "half";
  EXPECT_EQ(lessor_.Remaining(2500, lane_.Now()), 48) << "two seconds later it had less";
}

TEST_F(LeaseStageTest, NothingIsProposedForLeasesThatAreKeptAliveOrShort) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 90);
  stage_.OnApplied(Term(1));
  for (int i = 0; i < 20; ++i) {
    lane_.Advance(Seconds(30));
    ASSERT_TRUE(lessor_.Renew(10, lane_.Now()).ok());
  }
  Grant(20, 30);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(29'999));
  EXPECT_EQ(queue_.pending(), 0u);
}

// Whoever it was that led before, or the same process before it was started anew.
TEST_F(LeaseStageTest, AfterALeaderThatDidNotStayCheckpointsAreTakenSoon) {
  Grant(10, 20);
  Lead(1);
  stage_.OnApplied(Term(1));
  lane_.Advance(Milliseconds(1001));
  EXPECT_EQ(CommitProposals(1), 1u) << "nobody knows how long the last one led";
  for (int i = 0; i < 60; ++i) {
    lane_.Advance(Milliseconds(100));
    CommitProposals(1);
  }
  EXPECT_EQ(checkpoint_sizes_.size(), 3u) << "after 1, 2 and 4 s";
  Change(RoleName::kFollower, 2, raft::kNoNode);
  lane_.Advance(Seconds(100));
  Lead(3);
  stage_.OnApplied(Term(3));
  EXPECT_EQ(lessor_.Remaining(10, lane_.Now()), 16);
  lane_.Advance(Milliseconds(3400));
  EXPECT_EQ(CommitProposals(3), 0u);
  lane_.Advance(Milliseconds(200));
  EXPECT_EQ(CommitProposals(3), 1u) << "after half of the seven seconds";
}

TEST_F(LeaseStageTest, ACheckpointThatRaftRefusesIsTakenAgain) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 100);
  stage_.OnApplied(Term(1));
  lane_.Advance(Seconds(51));
  const auto proposals = queue_.TakeProposals(Term(1), /*leading=*/true);
  ASSERT_EQ(proposals.size(), 1u);
  EXPECT_TRUE(lessor_.Checkpointed(10));
  queue_.OnFailed({{proposals[0].id, raft::RejectReason::kTransferring}});
  EXPECT_FALSE(lessor_.Checkpointed(10));
  lane_.Advance(Seconds(1));
  EXPECT_EQ(CommitProposals(1), 1u);
  EXPECT_TRUE(lessor_.Checkpointed(10));
}

TEST_F(LeaseStageTest, ARenewalForgetsItBehindWhateverIsUnderWay) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 100);
  stage_.OnApplied(Term(1));
  lane_.Advance(Seconds(51));
  ASSERT_TRUE(lessor_.Renew(10, lane_.Now()).ok());
  std::optional<absl::Status> forgotten;
  stage_.ForgetCheckpoint(10, [&](const absl::Status& status) { forgotten = status; });
  EXPECT_FALSE(forgotten.has_value());
  EXPECT_EQ(CommitProposals(1), 2u);
  EXPECT_EQ(forgotten, absl::OkStatus());
  EXPECT_FALSE(lessor_.Checkpointed(10));
}

TEST_F(LeaseStageTest, ADeposedLeaderForgetsNothing) {
  Lead(1);
  stage_.OnApplied(Term(1));
  Grant(10, 100);
  std::optional<absl::Status> forgotten;
  stage_.ForgetCheckpoint(10, [&](const absl::Status& status) { forgotten = status; });
  Follow(2);
  EXPECT_TRUE(queue_.TakeProposals(Term(2), /*leading=*/false).empty());
  EXPECT_EQ(forgotten, kv::ErrNotPrimaryLessor());
}

// ---- Ids. ----

// Ids of members may end alike, and both may be asked for a lease at the same moment.
TEST(LeaseIds, MembersWhoseIdsEndAlikeDrawOthers) {
  ManualExecutor lane;
  kv::MemoryEngine engine;
  kv::Lessor lessor(&engine);
  Proposer queue({.member = kSelf, .errors = EtcdErrors()}, &lane, [] {});
  CommandProposer proposer(&queue);
  std::set<int64_t> drawn;
  constexpr size_t kIds = 10'000;
  for (const uint64_t seed : {uint64_t{1}, uint64_t{2}}) {
    const LeaseStageOptions options{.member = NodeId(seed << 16 | 0x8abc),
                                    .first_id = Random(seed).Next()};
    LeaseStage stage(options, &lane, &lessor, &proposer);
    for (size_t i = 0; i < kIds; ++i) {
      const int64_t id = stage.DrawId();
      EXPECT_EQ(id >> 48, 0xabc);
      drawn.insert(id);
    }
  }
  EXPECT_EQ(drawn.size(), 2 * kIds);
}

TEST_F(LeaseStageTest, AnIdThatALeaseHasIsNotDrawn) {
  Grant(1, 10);  // the first two that this stage would draw, as a client has chosen them
  Grant(2, 10);
  EXPECT_EQ(stage_.DrawId(), 3);
  EXPECT_EQ(stage_.DrawId(), 4);
}

TEST_F(LeaseStageTest, LargeLeasesAreRevokedOneAtATimeAndDelayNoSmallOne) {
  FollowForLong(1);
  Lead(2);
  for (int64_t id = 1; id <= 4; ++id) Grant(id, 2);
  lessor_.AddSizes({{1, {.keys = 50'000}}, {2, {.keys = 50'000}}, {3, {.keys = 50'000}}});
  stage_.OnApplied(Term(2));
  for (const size_t left : {2, 1, 0}) {
    lane_.Advance(Seconds(4));
    CommitProposals(2);
    EXPECT_FALSE(lessor_.Exists(4));
    EXPECT_EQ(lessor_.size(), left);
  }
}

}  // namespace
}  // namespace conclave::server
