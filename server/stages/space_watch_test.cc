#include "server/stages/space_watch.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kvstore/errors.h"
#include "server/stages/disk_quorum.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class SpaceWatchTest : public testing::Test {
 protected:
  explicit SpaceWatchTest(const NodeOptions& options = Options()) : cluster_(3, 7, options) {
    EXPECT_TRUE(cluster_.RunUntilLeader());
    cluster_.Run(Seconds(2));
    follower_ = (cluster_.leader() + 1) % 3;
  }

  static NodeOptions Options() {
    NodeOptions options;
    options.space.directories = {"wal"};
    return options;
  }

  // Of every member, as each has applied it.
  std::string AlarmsAt(size_t member) {
    std::string text;
    for (const auto& alarm : cluster_.store(member).Alarms()) {
      text += etcdserverpb::AlarmType_Name(alarm.alarm()) + "@" + std::to_string(alarm.memberid()) +
              " ";
    }
    return text;
  }
  std::string AlarmOf(size_t member) { return "NOSPACE@" + std::to_string(member + 1) + " "; }

  absl::Status Put(size_t member) {
    auto answer = std::make_shared<absl::Status>(absl::UnknownError("pending"));
    cluster_.Put(member, "key", "value", answer);
    cluster_.Run(Milliseconds(300));
    return *answer;
  }

  // As somebody asks for it.
  void Alarm(etcdserverpb::AlarmRequest::AlarmAction action, size_t member) {
    etcdserverpb::AlarmRequest request;
    request.set_action(action);
    request.set_alarm(etcdserverpb::NOSPACE);
    request.set_memberid(member + 1);
    cluster_.node(member).Propose(kv::CommandKind::kAlarm, request.SerializeAsString(),
                                  [](const kv::ApplyResult&) {});
    cluster_.Run(Milliseconds(300));
  }

  TestCluster cluster_;
  size_t follower_ = 0;
};

TEST_F(SpaceWatchTest, WithSpaceThereIsNoAlarm) {
  for (size_t member = 0; member < 3; ++member) EXPECT_EQ(AlarmsAt(member), "");
  EXPECT_TRUE(Put(follower_).ok());
}

TEST_F(SpaceWatchTest, AShortFollowerRaisesNoAlarmEvenAfterARestartOrAPartition) {
  cluster_.disk(follower_).SetFreeBytes(0);
  const uint64_t applied = cluster_.store(follower_).applied_index();
  cluster_.Run(Seconds(5));
  cluster_.Isolate(follower_);
  cluster_.Run(Seconds(20));
  EXPECT_FALSE(cluster_.node(follower_).stalled()) << "it must still serve serializable reads";
  cluster_.Heal();
  cluster_.Run(Seconds(5));
  EXPECT_EQ(cluster_.store(follower_).applied_index(), applied);
  cluster_.Crash(follower_);
  cluster_.Restart(follower_);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Put(cluster_.leader()).ok()) << i;
  EXPECT_TRUE(Put(follower_).ok());
}

TEST_F(SpaceWatchTest, TheAlarmLastsWhileAMajorityIsShort) {
  const size_t leader = cluster_.leader();
  const size_t healthy = 3 - leader - follower_;
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(3));
  cluster_.disk(leader).SetFreeBytes(0);
  cluster_.Run(Seconds(3));
  EXPECT_EQ(cluster_.leader(), healthy);
  EXPECT_EQ(Put(healthy), kv::ErrNoSpace());
  cluster_.disk(leader).SetFreeBytes(64 * kMiB);
  cluster_.Run(Seconds(10));
  EXPECT_TRUE(Put(healthy).ok());
}

TEST_F(SpaceWatchTest, UnderALeaderOfAnEarlierReleaseOneShortVoterRaisesTheAlarm) {
  cluster_.member(cluster_.leader())
      .peers->SetHandler(PeerMethod::kDiskReport, [](std::string_view, PeerCalls::Answer answer) {
        answer(absl::UnimplementedError(""));
      });
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
}

TEST_F(SpaceWatchTest, AShortDistantFollowerThatKeepsUpServesItsClients) {
  cluster_.set_latency(Milliseconds(200));
  cluster_.disk(follower_).SetFreeBytes(0);
  for (int i = 0; i < 100; ++i) {
    cluster_.Put(cluster_.leader(), "key", std::to_string(i), std::make_shared<absl::Status>());
    cluster_.Run(Milliseconds(200));
    ASSERT_FALSE(cluster_.node(follower_).sheds_clients()) << i;
  }
  EXPECT_TRUE(cluster_.node(follower_).disks().IsShort());
  EXPECT_NE(cluster_.Get(follower_, "key"), "(none)");
}

// The round trip is 3.2 s, and the operator has raised the election timeout for it.
class DistantDisksTest : public SpaceWatchTest {
 protected:
  static NodeOptions Options() {
    NodeOptions options = SpaceWatchTest::Options();
    options.core.election_timeout = Seconds(10);
    return options;
  }

  DistantDisksTest() : SpaceWatchTest(Options()) { cluster_.set_latency(Milliseconds(1600)); }

  const size_t leader_ = cluster_.leader();
  const size_t third_ = 3 - leader_ - follower_;
};

TEST_F(DistantDisksTest, AShortLeaderHandsOverToTheMemberWithSpace) {
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(10));
  cluster_.disk(leader_).SetFreeBytes(0);
  cluster_.Run(Seconds(60));
  EXPECT_EQ(cluster_.leader(), third_);
}

TEST_F(DistantDisksTest, AShortLeaderStaysIfAllMembersAreShort) {
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.disk(third_).SetFreeBytes(0);
  cluster_.Run(Seconds(10));
  const raft::Term term = cluster_.node(leader_).core().term();
  cluster_.disk(leader_).SetFreeBytes(0);
  cluster_.Run(Seconds(120));
  EXPECT_EQ(cluster_.node(leader_).core().term().value(), term.value());
}

// The third voter is down, so the majority needs the follower.
class NeededFollowerTest : public SpaceWatchTest {
 protected:
  NeededFollowerTest() {
    cluster_.Crash(down_);
    cluster_.Run(Seconds(2));
  }

  const size_t down_ = 3 - cluster_.leader() - follower_;
};

TEST_F(NeededFollowerTest, AMemberShortOfSpaceRaisesTheAlarmForAll) {
  cluster_.disk(follower_).SetFreeBytes((64 * kMiB) - 1);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(cluster_.leader()), AlarmOf(follower_));
  EXPECT_EQ(Put(cluster_.leader()), kv::ErrNoSpace());
}

TEST_F(NeededFollowerTest, AHealthyMajorityClearsTheAlarmOfAMemberThatIsDown) {
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(2));
  ASSERT_EQ(AlarmsAt(cluster_.leader()), AlarmOf(follower_));
  cluster_.Crash(follower_);
  cluster_.Restart(down_);
  cluster_.Run(Seconds(10));
  EXPECT_TRUE(Put(down_).ok());
}

TEST_F(NeededFollowerTest, FastWritesRaiseTheAlarmAtOnceAndCountBeforeTheyAreFlushed) {
  cluster_.disk(follower_).SetFreeBytes(66 * kMiB);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(follower_), "");
  for (int i = 0; i < 5; ++i) {
    cluster_.Put(cluster_.leader(), "key", std::string(kMiB, 'v'),
                 std::make_shared<absl::Status>());
  }
  cluster_.Run(Milliseconds(100));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
}

TEST_F(NeededFollowerTest, TheLogTellsOfItsReserve) {
  SpaceWatch& watch = cluster_.node(follower_).space();
  watch.SetLogShort(true);
  cluster_.Run(Milliseconds(300));
  EXPECT_EQ(AlarmsAt(cluster_.leader()), AlarmOf(follower_));
  EXPECT_TRUE(watch.low());
  watch.SetLogShort(false);
  EXPECT_FALSE(watch.low());
}

TEST_F(NeededFollowerTest, TheAlarmEndsOnceThereHasBeenSpaceForSomeSeconds) {
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(2));
  cluster_.disk(follower_).SetFreeBytes(64 * kMiB);
  cluster_.Run(Seconds(4));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(2));
  cluster_.disk(follower_).SetFreeBytes(64 * kMiB);
  cluster_.Run(Seconds(4));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_)) << "it has been short meanwhile";
  cluster_.Run(Seconds(4));
  EXPECT_EQ(AlarmsAt(follower_), "");
  EXPECT_TRUE(Put(follower_).ok());
}

// As an earlier release raised it, too.
TEST_F(SpaceWatchTest, OneThatWasRaisedByHandStaysUntilItIsLifted) {
  Alarm(etcdserverpb::AlarmRequest::ACTIVATE, follower_);
  cluster_.Run(Seconds(10));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
  Alarm(etcdserverpb::AlarmRequest::DEACTIVATE, follower_);
  EXPECT_EQ(AlarmsAt(follower_), "");
}

TEST_F(NeededFollowerTest, LiftedTooEarlyItComesBack) {
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(2));
  Alarm(etcdserverpb::AlarmRequest::DEACTIVATE, follower_);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
}

TEST_F(NeededFollowerTest, IsRaisedAsSoonAsThereIsAQuorum) {
  cluster_.Isolate(follower_);
  cluster_.disk(follower_).SetFreeBytes(0);
  cluster_.Run(Seconds(20));
  EXPECT_EQ(AlarmsAt(follower_), "");
  cluster_.Heal();
  cluster_.Run(Seconds(10));
  EXPECT_EQ(AlarmsAt(cluster_.leader()), AlarmOf(follower_));
}

class QuotaTest : public SpaceWatchTest {
 protected:
  static constexpr uint64_t kQuota = 20'000;

  static NodeOptions Options() {
    NodeOptions options;
    options.space.quota_bytes = kQuota;
    return options;
  }

  QuotaTest() : SpaceWatchTest(Options()) {}

  SpaceWatch& watch() { return cluster_.node(follower_).space(); }
  uint64_t Kept() { return cluster_.store(follower_).KeptBytes(); }

  void Propose(kv::CommandKind kind, const google::protobuf::Message& request) {
    cluster_.node(follower_).Propose(kind, request.SerializeAsString(),
                                     [](const kv::ApplyResult&) {});
    cluster_.Run(Milliseconds(300));
  }
  // To so many percent of the quota, as one key's many versions.
  void Fill(uint64_t percent) {
    while (Kept() < kQuota * percent / 100) {
      etcdserverpb::PutRequest put;
      put.set_key("key");
      put.set_value(std::string(300, 'v'));
      Propose(kv::CommandKind::kPut, put);
    }
  }
  void ReachQuota() {
    Fill(97);
    EXPECT_FALSE(watch().HasRoomFor(1000));
    cluster_.Run(Milliseconds(300));
  }
  void Compact() {
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(cluster_.store(follower_).revision());
    Propose(kv::CommandKind::kCompact, compaction);
    cluster_.Run(Seconds(3));
  }
};

TEST_F(QuotaTest, WhatIsLeftOfItMayBeTaken) {
  Fill(97);
  EXPECT_TRUE(watch().HasRoomFor(kQuota - Kept() - 1));
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(follower_), "");
  EXPECT_FALSE(watch().HasRoomFor(kQuota - Kept()));
}

TEST_F(QuotaTest, WhatDoesNotFitIsNoReasonForAlarmWhileOtherThingsDo) {
  Fill(90);
  EXPECT_FALSE(watch().HasRoomFor(kQuota));
  cluster_.Run(Seconds(2));
  EXPECT_EQ(AlarmsAt(follower_), "");
  EXPECT_TRUE(Put(follower_).ok());
}

TEST_F(QuotaTest, WhoeverWouldPassItRaisesTheAlarmForAll) {
  ReachQuota();
  for (size_t member = 0; member < 3; ++member) EXPECT_EQ(AlarmsAt(member), AlarmOf(follower_));
  EXPECT_EQ(Put(cluster_.leader()), kv::ErrNoSpace());
  cluster_.Run(Seconds(10));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_)) << "nothing has been given back";
}

TEST_F(QuotaTest, ACompactionEndsTheAlarmByItself) {
  ReachQuota();
  Compact();
  EXPECT_LT(Kept(), kQuota / 2);
  EXPECT_EQ(AlarmsAt(cluster_.leader()), "");
  EXPECT_TRUE(Put(follower_).ok());
}

TEST_F(QuotaTest, TheNextLifeOfTheMemberEndsItToo) {
  ReachQuota();
  cluster_.Crash(follower_);
  cluster_.Restart(follower_);
  cluster_.Run(Seconds(5));
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
  Compact();
  EXPECT_EQ(AlarmsAt(follower_), "");
}

TEST_F(QuotaTest, AnAlarmOfAnotherKindStays) {
  Fill(97);
  etcdserverpb::AlarmRequest by_hand;
  by_hand.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  by_hand.set_alarm(etcdserverpb::NOSPACE);
  by_hand.set_memberid(follower_ + 1);
  Propose(kv::CommandKind::kAlarm, by_hand);
  EXPECT_FALSE(watch().HasRoomFor(1000));
  Compact();
  EXPECT_EQ(AlarmsAt(follower_), AlarmOf(follower_));
}

TEST_F(QuotaTest, ThatOfAMemberWhichIsRemovedEnds) {
  ReachQuota();
  cluster_.Crash(follower_);
  cluster_.Run(Seconds(10));
  EXPECT_EQ(AlarmsAt(cluster_.leader()), AlarmOf(follower_)) << "it may come back";
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(follower_ + 1);
  cluster_.node(cluster_.leader())
      .members()
      .Change(kv::CommandKind::kMemberRemove, removal.SerializeAsString(),
              {{raft::MemberChangeKind::kRemove, raft::NodeId(follower_ + 1)}},
              [](const kv::ApplyResult& result) { EXPECT_TRUE(result.status.ok()); });
  cluster_.Run(Seconds(3));
  EXPECT_EQ(AlarmsAt(cluster_.leader()), "");
}

}  // namespace
}  // namespace conclave::server
