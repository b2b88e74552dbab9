// Clients that ask for a leader are told when there is none (etcd-v3-wire.md section 1.1).
#include "server/api/common/leader_guard.h"

#include <gtest/gtest.h>

#include "base/manual_executor.h"
#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

constexpr raft::NodeId kLeader{2};

class LeaderGuardTest : public ::testing::Test {
 protected:
  void Leader(raft::NodeId leader) {
    guard_.OnRoleChange(
        {.role = raft::RoleName::kFollower, .term = raft::Term(1), .leader = leader});
  }

  ManualExecutor lane_;
  LeaderGuard guard_{&lane_, Seconds(1)};
  std::shared_ptr<FakeCall> call_ = std::make_shared<FakeCall>();
};

TEST_F(LeaderGuardTest, StreamsEndAfterThreeElectionTimeoutsWithoutALeader) {
  Leader(kLeader);
  guard_.Watch(call_);
  lane_.Advance(Seconds(100));
  Leader(raft::kNoNode);
  lane_.Advance(Seconds(2));
  Leader(raft::kNoNode);  // another fruitless election does not begin the count anew
  lane_.Advance(Milliseconds(999));
  EXPECT_FALSE(call_->status().has_value());
  lane_.Advance(Milliseconds(1));
  EXPECT_EQ(call_->status(), kv::ErrNoLeader());
}

TEST_F(LeaderGuardTest, ALeaderInTimeSavesThem) {
  guard_.Watch(call_);
  for (int i = 0; i < 5; ++i) {
    Leader(raft::kNoNode);
    lane_.Advance(Milliseconds(2900));
    Leader(kLeader);
    lane_.Advance(Seconds(10));
  }
  EXPECT_FALSE(call_->status().has_value());
}

TEST_F(LeaderGuardTest, CallsThatAreOverAreForgotten) {
  std::weak_ptr<FakeCall> gone = call_;
  guard_.Watch(call_);
  call_.reset();
  EXPECT_TRUE(gone.expired());
  for (int i = 0; i < 1000; ++i) guard_.Watch(std::make_shared<FakeCall>());
  const auto last = std::make_shared<FakeCall>();
  guard_.Watch(last);
  Leader(raft::kNoNode);
  lane_.Advance(Seconds(3));
  EXPECT_EQ(last->status(), kv::ErrNoLeader());
}

TEST_F(LeaderGuardTest, AStreamThatBeginsWithoutALeaderIsGivenAsLong) {
  lane_.Advance(Seconds(100));  // since the member has started
  guard_.Watch(call_);
  lane_.Advance(Milliseconds(1500));
  const auto later = std::make_shared<FakeCall>();
  guard_.Watch(later);
  lane_.Advance(Milliseconds(1499));
  EXPECT_FALSE(call_->status().has_value());
  lane_.Advance(Milliseconds(1));
  EXPECT_EQ(call_->status(), kv::ErrNoLeader());
  lane_.Advance(Milliseconds(1499));
  EXPECT_FALSE(later->status().has_value());
  lane_.Advance(Milliseconds(1));
  EXPECT_EQ(later->status(), kv::ErrNoLeader());
}

class HasLeaderTest : public ::testing::Test {
 protected:
  void LoseLeader() {
    api_.cluster().Isolate(alone_);
    while (api_.cluster().node(alone_).role().leader != raft::kNoNode) api_.Run(Milliseconds(10));
  }
  std::shared_ptr<FakeCall> Start(const char* path, const char* hasleader) {
    return api_.Start(alone_, path, {}, {{"hasleader", hasleader}});
  }

  TestApi api_{3};
  const size_t alone_ = api_.follower();
};

TEST_F(HasLeaderTest, EveryUnaryMethodFailsAtOnceWithoutALeader) {
  LoseLeader();
  for (const Method* method : api_.member(alone_).methods().All()) {
    if (method->kind != MethodKind::kUnary) continue;
    if (method->path == "/conclavepb.Features/Get") continue;  // is about the program alone
    if (method->path == "/conclavepb.Diagnosis/Get") {         // explains the missing leader
      EXPECT_NE(Start(method->path.c_str(), "true")->status(), kv::ErrNoLeader());
      continue;
    }
    EXPECT_EQ(Start(method->path.c_str(), "true")->status(), kv::ErrNoLeader()) << method->path;
  }
}

// A client whose watches are refused at once asks for them ten thousand times a second.
TEST_F(HasLeaderTest, NewStreamsWaitForALeader) {
  LoseLeader();
  api_.Run(Seconds(10));
  const auto watch = Start("/etcdserverpb.Watch/Watch", "true");
  const auto keep_alive = Start("/etcdserverpb.Lease/LeaseKeepAlive", "true");
  api_.Run(Milliseconds(2900));
  EXPECT_FALSE(watch->status().has_value());
  EXPECT_FALSE(keep_alive->status().has_value());
  const auto in_time = Start("/etcdserverpb.Watch/Watch", "true");
  api_.Run(Milliseconds(200));
  EXPECT_EQ(watch->status(), kv::ErrNoLeader());
  EXPECT_EQ(keep_alive->status(), kv::ErrNoLeader());
  api_.cluster().Heal();
  api_.Run(Seconds(10));
  EXPECT_FALSE(in_time->status().has_value());
}

TEST_F(HasLeaderTest, OnlyTheValueTrueCounts) {
  LoseLeader();
  for (const char* value : {"false", "1", "True", ""}) {
    EXPECT_FALSE(Start("/etcdserverpb.Watch/Watch", value)->status().has_value()) << value;
  }
}

TEST_F(HasLeaderTest, WithALeaderNothingIsRefused) {
  EXPECT_FALSE(Start("/etcdserverpb.Watch/Watch", "true")->status().has_value());
  EXPECT_TRUE(Start("/etcdserverpb.Lease/LeaseLeases", "true")->status()->ok());
}

TEST_F(HasLeaderTest, OnlyOpenStreamsThatNeedALeaderEndLater) {
  const auto watch = Start("/etcdserverpb.Watch/Watch", "true");
  const auto keep_alive = Start("/etcdserverpb.Lease/LeaseKeepAlive", "false");
  const auto patient = Start("/etcdserverpb.Watch/Watch", "false");
  LoseLeader();
  api_.Run(Milliseconds(2900));
  EXPECT_FALSE(watch->status().has_value());
  api_.Run(Milliseconds(200));
  EXPECT_EQ(watch->status(), kv::ErrNoLeader());
  EXPECT_TRUE(absl::IsUnavailable(keep_alive->status().value_or(absl::OkStatus())));
  EXPECT_FALSE(patient->status().has_value());
}

}  // namespace
}  // namespace conclave::server
