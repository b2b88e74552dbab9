#include "raft/replica/log_watchdog.h"

#include <gtest/gtest.h>

#include <memory>

#include "base/manual_executor.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

constexpr const char* kLastWords =
    "a WAL write has not completed for 10 s: the disk of wal is not responding";

class LogWatchdogTest : public testing::Test {
 protected:
  ManualExecutor lane_;
  bool others_work_ = true;
  std::vector<std::string> warnings_;
  const LogWatchdog::Hooks hooks_{
      .ask_peers = [this](Duration, LogWatchdog::Answer done) { done(others_work_); },
      .warn = [this](std::string_view line) { warnings_.emplace_back(line); }};
  LogWatchdog watchdog_{{.stall_max = Seconds(10), .directory = "wal"}, &lane_, hooks_};
};

using LogWatchdogDeathTest = LogWatchdogTest;

TEST_F(LogWatchdogDeathTest, AWriteThatHangsEndsTheProcess) {
  watchdog_.WriteStarted();
  EXPECT_EXIT(lane_.Advance(Milliseconds(10'001)), testing::ExitedWithCode(1), kLastWords);
}

TEST_F(LogWatchdogTest, NotBeforeItsTime) {
  watchdog_.WriteStarted();
  lane_.Advance(Milliseconds(9'900));
}

TEST_F(LogWatchdogTest, ASlowDiskIsEndured) {
  watchdog_.WriteStarted();
  for (int i = 0; i < 10; ++i) {
    watchdog_.WriteStarted();  // there is always one under way
    lane_.Advance(Seconds(8));
    watchdog_.WriteDone();
  }
}

TEST_F(LogWatchdogDeathTest, CountsFromTheLastWriteDone) {
  watchdog_.WriteStarted();
  watchdog_.WriteStarted();
  lane_.Advance(Seconds(8));
  watchdog_.WriteDone();
  lane_.Advance(Seconds(9));
  EXPECT_EXIT(lane_.Advance(Seconds(2)), testing::ExitedWithCode(1), kLastWords);
}

TEST_F(LogWatchdogDeathTest, LooksAgainAfterARest) {
  watchdog_.WriteStarted();
  watchdog_.WriteDone();
  lane_.Advance(Seconds(60));
  watchdog_.WriteStarted();
  lane_.Advance(Seconds(9));
  EXPECT_EXIT(lane_.Advance(Seconds(2)), testing::ExitedWithCode(1), kLastWords);
}

TEST_F(LogWatchdogTest, ASuspendedProcessHasLookedOnce) {
  watchdog_.WriteStarted();
  lane_.Advance(Seconds(5));
  lane_.Suspend(Seconds(60));
  lane_.Advance(Milliseconds(500));
  watchdog_.WriteDone();
  lane_.Advance(Seconds(60));
}

TEST_F(LogWatchdogDeathTest, AFullDiskIsNoHungOne) {
  watchdog_.WriteStarted();
  watchdog_.SetDiskFull(true);
  lane_.Advance(Seconds(60));
  watchdog_.SetDiskFull(false);
  lane_.Advance(Seconds(9));
  EXPECT_EXIT(lane_.Advance(Seconds(2)), testing::ExitedWithCode(1), kLastWords);
}

TEST_F(LogWatchdogTest, OnlyWarnsIfItMustNotExit) {
  LogWatchdog never({.directory = "wal", .exits = false}, &lane_, hooks_);
  never.WriteStarted();
  lane_.Advance(Seconds(100));
  EXPECT_EQ(warnings_.size(), 4u);
}

TEST_F(LogWatchdogTest, WarnsAndWaitsWhileTheOtherDisksHangToo) {
  others_work_ = false;
  watchdog_.WriteStarted();
  lane_.Advance(Milliseconds(1500));
  EXPECT_EQ(watchdog_.hung_for(), Duration::zero());
  lane_.Advance(Milliseconds(18'500));
  EXPECT_EQ(watchdog_.hung_for(), Seconds(20));
  watchdog_.WriteDone();
  EXPECT_EQ(watchdog_.hung_for(), Duration::zero());
  ASSERT_EQ(warnings_.size(), 2u);
  EXPECT_TRUE(warnings_[0].starts_with("the disk of wal has completed no write for 2 s"));
  EXPECT_EQ(warnings_[1], "the disk of wal responds again after 20.0 s");
}

TEST_F(LogWatchdogTest, ReportsTheLatencyOfASharedSyncAfterItHasEnded) {
  for (const Duration sync : {Duration(Milliseconds(1200)), Duration(Milliseconds(5))}) {
    for (int write = 0; write < 3; ++write) watchdog_.WriteStarted();
    lane_.Advance(sync);
    for (int write = 0; write < 3; ++write) watchdog_.WriteDone();
    lane_.Advance(Seconds(5));
    EXPECT_EQ(watchdog_.latency(), sync);
  }
}

TEST_F(LogWatchdogDeathTest, CountsFromTheRecoveryOfTheOtherDisks) {
  others_work_ = false;
  watchdog_.WriteStarted();
  lane_.Advance(Seconds(20));
  others_work_ = true;
  lane_.Advance(Seconds(9));
  EXPECT_EXIT(lane_.Advance(Seconds(1)), testing::ExitedWithCode(1), kLastWords);
}

// Holds the syncs of the first `hung` of `members` for a minute, and expects no exit or election.
void ExpectToOutlastHungDisks(size_t members, size_t hung) {
  TestCluster cluster(members, 1);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  const size_t leader = cluster.leader();
  const raft::Term term = cluster.node(leader).core().term();
  for (size_t i = 0; i < hung; ++i) cluster.disk((leader + i) % members).HoldSyncs(true);
  cluster.Put(leader, "key", "value", std::make_shared<absl::Status>());
  cluster.Run(Seconds(60));
  EXPECT_GE(cluster.node(leader).stats().wal_hung_for, Seconds(59));
  for (size_t i = 0; i < members; ++i) {
    cluster.disk(i).HoldSyncs(false);
    cluster.disk(i).ReleaseSync();
  }
  cluster.Run(Seconds(2));
  for (size_t i = 0; i < members; ++i) {
    EXPECT_EQ(cluster.node(i).core().term(), term);
    EXPECT_EQ(cluster.Get(i, "key"), "value");
  }
}

TEST(LogWatchdogNodeTest, NoMemberExitsWhileAllDisksHang) { ExpectToOutlastHungDisks(3, 3); }

TEST(LogWatchdogNodeTest, NoMemberExitsThatTheQuorumNeeds) { ExpectToOutlastHungDisks(3, 2); }

TEST(LogWatchdogNodeTest, TheOnlyMemberDoesNotExit) { ExpectToOutlastHungDisks(1, 1); }

// The whole way: a member whose disk holds its writes ends itself, and not because of its peers.
TEST(LogWatchdogNodeDeathTest, AMemberWhoseDiskHangsEndsItself) {
  NodeOptions options;
  options.log_watchdog.directory = "wal";
  TestCluster cluster(3, 1, options);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  const size_t member = (cluster.leader() + 1) % 3;
  cluster.disk(member).HoldSyncs(true);
  auto answer = std::make_shared<absl::Status>(absl::UnknownError("pending"));
  cluster.Put(cluster.leader(), "key", "value", answer);
  cluster.Run(Seconds(9));
  EXPECT_TRUE(answer->ok()) << *answer;  // the others serve
  EXPECT_EXIT(cluster.Run(Seconds(3)), testing::ExitedWithCode(1), kLastWords);
}

// A disk with little room is not the log's being full: the log has its reserve.
TEST(LogWatchdogNodeDeathTest, WantOfSpaceElsewhereIsNoReasonToEndureAHang) {
  NodeOptions options;
  options.log_watchdog.directory = "wal";
  options.space.directories = {"wal"};
  TestCluster cluster(3, 2, options);
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(1));
  const size_t member = (cluster.leader() + 1) % 3;
  cluster.disk(member).SetFreeBytes(1);
  cluster.Run(Seconds(2));
  ASSERT_TRUE(cluster.node(member).space().low());
  cluster.disk(member).HoldSyncs(true);
  cluster.Put(cluster.leader(), "key", "value", std::make_shared<absl::Status>());
  EXPECT_EXIT(cluster.Run(Seconds(12)), testing::ExitedWithCode(1), kLastWords);
}

// The log is truncated after a flush. No append follows, so only the release is left to watch.
TEST(LogWatchdogNodeTest, NoticesADiskThatHangsInARelease) {
  NodeOptions options;
  options.log_watchdog.directory = "wal";
  options.log_keeper.entries_max = 2;
  options.core.tail_entries_max = 0;
  TestCluster cluster(1, 3, options, /*background=*/Seconds(1));
  ASSERT_TRUE(cluster.RunUntilLeader());
  cluster.Run(Seconds(3));
  for (const char* key : {"a", "b"}) {
    auto answer = std::make_shared<absl::Status>(absl::UnknownError("pending"));
    cluster.Put(0, key, "value", answer);
    cluster.Run(Milliseconds(100));
    ASSERT_TRUE(answer->ok()) << *answer;
  }
  const raft::CoreStatus before = cluster.node(0).core().Status();
  cluster.disk(0).HoldSyncs(true);
  cluster.Run(Seconds(2));
  ASSERT_GT(cluster.node(0).core().Status().first_index, before.first_index);
  ASSERT_EQ(cluster.node(0).core().Status().last_index, before.last_index);
  cluster.Run(Seconds(12));
  EXPECT_GT(cluster.node(0).stats().wal_hung_for, Seconds(10));
}

}  // namespace
}  // namespace conclave::server
