// Repairs of corrupt stores beside the other automatic actions, in a cluster of three on LevelDB.
// Each repair must end, and no action may keep repeating.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/seeded_bug_table.h"
#include "base/with_seeded_bug.h"
#include "jepsen-style-tests/simulator/runner/repetition.h"
#include "jepsen-style-tests/workload/test_world.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::sim {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr char kDeletedKey[] = "deleted";
constexpr size_t kMembers = 3;

class SafeguardsTest : public testing::Test {
 protected:
  SafeguardsTest() { options_.member.leveldb = true; }

  // Starts the cluster, with one deleted key and one value in a value file.
  void Start() {
    test_.emplace(1, options_);
    ASSERT_TRUE(test_->RunUntilServing());
    repetition_.emplace(&world());
    for (size_t i = 0; i < kMembers; ++i) member(i).ExpectRot();
    Put("kept", std::string(2000, 'v'));
    Put(kDeletedKey, "old");
    record_ = leader().node().engine().GetValueOrPointer(kv::LatestKey(kDeletedKey)).value_or("");
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(kDeletedKey);
    Commit(kv::CommandKind::kDeleteRange, request);
    repetition_->Begin({});
  }

  World& world() { return test_->world(); }
  Member& member(size_t position) { return world().member(position); }
  Member& leader() { return *world().leader(); }
  Member& follower() { return member((leader().position() + 1) % kMembers); }
  uint64_t Term() { return leader().node().core().term().value(); }

  bool RunUntil(const std::function<bool()>& condition, Duration most) {
    return test_->RunUntil(
        [&] {
          repetition_->Sample();
          return condition();
        },
        most);
  }
  void Run(Duration duration) {
    RunUntil([] { return false; }, duration);
  }
  static bool AllMembers(const std::function<bool(size_t)>& condition) {
    return condition(0) && condition(1) && condition(2);
  }

  // Returns when all members have applied the command.
  void Commit(kv::CommandKind kind, const google::protobuf::MessageLite& request) {
    Member& proposer = leader();
    std::optional<absl::Status> status;
    proposer.lane().Deliver([&] {
      proposer.node().Propose(kind, request.SerializeAsString(),
                              [&](const kv::ApplyResult& result) { status = result.status; });
    });
    const auto has_applied = [&](size_t i) {
      return status && member(i).store().applied_index() == proposer.store().applied_index();
    };
    ASSERT_TRUE(RunUntil([&] { return AllMembers(has_applied); }, Seconds(20)));
    ASSERT_EQ(status, absl::OkStatus());
  }
  void Put(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    Commit(kv::CommandKind::kPut, request);
  }
  void PutHundredKeys(int group) {
    etcdserverpb::TxnRequest txn;
    for (int i = 0; i < 100; ++i) {
      txn.add_success()->mutable_request_put()->set_key(fmt::format("many/{}/{}", group, i));
    }
    Commit(kv::CommandKind::kTxn, txn);
  }

  void ReturnKey(Member& affected) {
    kv::WriteBatch batch;
    batch.Put(kv::LatestKey(kDeletedKey), record_);
    affected.node().engine().Write(batch);
  }
  bool RunUntilKeyIsGone(Duration most) {
    const auto is_correct = [this](size_t i) {
      server::Node& node = member(i).node();
      return !node.fenced() && !node.engine().GetValueOrPointer(kv::LatestKey(kDeletedKey));
    };
    return RunUntil([&] { return AllMembers(is_correct); }, most);
  }
  static uint64_t Snapshots(Member& of) { return of.node().stats().snapshots_fetched.installed; }
  static uint64_t KeyPasses(Member& of) { return of.node().stats().key_scrub_passes; }

  // ---- Scenarios. ----

  // Ten election timeouts are shorter than the second between two attempts of a repair.
  void StartWithPreferredLeader() {
    options_.leader_priorities = {2, 0, 0};
    options_.member.node.core.heartbeat_interval = Milliseconds(20);
    options_.member.node.core.election_timeout = Milliseconds(80);
    Start();
    Run(Seconds(3));
    ASSERT_EQ(world().leader(), &member(0));
  }

  // Flips a bit in a value file of the leader, so many bytes before the end of the file.
  void RotLeaderFile(size_t before_end) {
    leader().node().engine().Flush();
    SimDisk& disk = leader().disk();
    using Names = std::vector<std::string>;
    for (const std::string& name : disk.List("db/db-1").value_or(Names())) {
      const std::string path = "db/db-1/" + name;
      if (!name.ends_with(".values") || disk.Contents(path).size() < before_end) continue;
      disk.FlipBits(path, disk.Contents(path).size() - before_end, 1);
    }
  }

  // With many keys the scrubbers pause for a minute. A restart ends the pause of one follower.
  void ReturnKeyDuringLongPause(bool also_on_leader) {
    Start();
    for (int group = 0; group < 60; ++group) PutHundredKeys(group);
    const uint64_t passes = KeyPasses(leader());
    ASSERT_TRUE(RunUntil([&] { return KeyPasses(leader()) == passes + 2; }, Seconds(600)));
    if (also_on_leader) ReturnKey(leader());
    ReturnKey(follower());
    const size_t position = follower().position();
    world().EndMember(position, EndOfProcess::kStop);
    world().StartMember(position);
  }

  // Makes the follower's next snapshots bring the key back, as those of an affected leader of an
  // earlier release do.
  void ReturnKeyWithEachSnapshot(Member& affected, Duration duration) {
    std::optional<uint64_t> seen;
    RunUntil(
        [&] {
          if (std::exchange(seen, Snapshots(affected)) != Snapshots(affected)) ReturnKey(affected);
          return false;
        },
        duration);
  }

  // The compaction removes five events a second.
  void CompactSlowly(int hundreds_of_events) {
    options_.member.store.compaction_batch = 1;
    options_.member.node.apply.compaction_pause = Milliseconds(200);
    Start();
    for (int i = 0; i < hundreds_of_events; ++i) PutHundredKeys(0);
    etcdserverpb::CompactionRequest request;
    request.set_revision(leader().store().revision());
    Commit(kv::CommandKind::kCompact, request);
  }

  WorldOptions options_;
  std::optional<TestWorld> test_;
  std::optional<RepetitionCheck> repetition_;
  std::string record_;  // of the deleted key
};

// ---- Leader priorities. ----

TEST_F(SafeguardsTest, APreferredMemberWithACorruptStoreLeadsAgainOnlyAfterItsRepair) {
  StartWithPreferredLeader();
  const uint64_t term = Term();
  RotLeaderFile(/*before_end=*/1);
  Run(Seconds(40));
  EXPECT_EQ(Snapshots(member(0)), 1u);
  ASSERT_EQ(world().leader(), &member(0));
  EXPECT_EQ(Term(), term + 2);
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(SafeguardsTest, ALeaderThatRepairsAValueInPlaceKeepsLeading) {
  StartWithPreferredLeader();
  const uint64_t term = Term();
  RotLeaderFile(/*before_end=*/1000);
  Run(Seconds(40));
  EXPECT_EQ(member(0).node().stats().corruptions_repaired, 1u);
  EXPECT_EQ(Snapshots(member(0)), 0u);
  EXPECT_EQ(Term(), term);
}

TEST_F(SafeguardsTest, LeadershipThatMovesBackAndForthFailsTheRun) {
  const WithSeededBug bug(SeededBug::kCorruptMemberKeepsPriority);
  StartWithPreferredLeader();
  RotLeaderFile(/*before_end=*/1);
  Run(Seconds(40));
  EXPECT_THAT(world().Problems(), Contains(StartsWith("repetition: election")));
}

// ---- A returned key that the leader has too. ----

TEST_F(SafeguardsTest, ALeaderChecksItsKeysWhenAPeerAsksForItsStore) {
  ReturnKeyDuringLongPause(/*also_on_leader=*/true);
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(20)));
  EXPECT_TRUE(AllMembers([this](size_t i) { return Snapshots(member(i)) <= 1; }));
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(SafeguardsTest, AHealthyLeaderThatChecksItsKeysKeepsLeading) {
  ReturnKeyDuringLongPause(/*also_on_leader=*/false);
  const uint64_t term = Term();
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(20)));
  EXPECT_EQ(Term(), term);
  EXPECT_THAT(leader().node().stats().corruptions, IsEmpty());
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(SafeguardsTest, ALeaderThatDoesNotCheckKeepsTheKeyUntilItsNextPass) {
  const WithSeededBug bug(SeededBug::kSenderKeysNotChecked);
  ReturnKeyDuringLongPause(/*also_on_leader=*/true);
  EXPECT_FALSE(RunUntilKeyIsGone(Seconds(20)));
}

// The delays are 10, 20, 40 and 80 s.
TEST_F(SafeguardsTest, ASnapshotWithAReturnedKeyIsFetchedLessAndLessOften) {
  Start();
  Member& affected = follower();
  ReturnKeyWithEachSnapshot(affected, Seconds(120));
  EXPECT_EQ(Snapshots(affected), 4u);
  EXPECT_TRUE(affected.node().fenced());
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(80)));
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(SafeguardsTest, ANewLeaderIsAskedForItsSnapshotWithoutDelay) {
  Start();
  Member& affected = follower();
  ReturnKeyWithEachSnapshot(affected, Seconds(100));
  const size_t old_leader = leader().position();
  world().EndMember(old_leader, EndOfProcess::kStop);
  world().StartMember(old_leader);
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(15)));
}

TEST_F(SafeguardsTest, AStoreThatHasPassedItsCheckIsReplacedWithoutDelay) {
  Start();
  Member& affected = follower();
  for (int round = 0; round < 4; ++round) {
    ReturnKey(affected);
    EXPECT_TRUE(RunUntilKeyIsGone(Seconds(12)));
    ASSERT_TRUE(RunUntil([&] { return KeyPasses(affected) > 0; }, Seconds(10)));
  }
}

TEST_F(SafeguardsTest, ARepairThatKeepsRepeatingFailsTheRun) {
  const WithSeededBug bug(SeededBug::kReplacementRepeatedAtOnce);
  Start();
  ReturnKeyWithEachSnapshot(follower(), Seconds(60));
  for (const char* action : {"snapshot", "repair", "quarantine"}) {
    EXPECT_THAT(world().Problems(), Contains(StartsWith(fmt::format("repetition: {}", action))));
  }
}

// ---- A returned key and a slow compaction. ----

TEST_F(SafeguardsTest, AKeyIsFoundWhileACompactionRemovesItsEvents) {
  CompactSlowly(/*hundreds_of_events=*/6);
  Run(Seconds(15));
  ReturnKey(follower());
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(30)));
  EXPECT_LT(leader().store().compacted_physically(), leader().store().compact_revision());
  EXPECT_THAT(world().Problems(), IsEmpty());
}

TEST_F(SafeguardsTest, WaitingForACompactionDoesNotLengthenThePauseAfterAPass) {
  CompactSlowly(/*hundreds_of_events=*/1);
  Run(Seconds(40));
  EXPECT_EQ(leader().store().compacted_physically(), leader().store().compact_revision());
  EXPECT_TRUE(AllMembers([this](size_t i) { return Snapshots(member(i)) == 0; }));
  ReturnKey(follower());
  EXPECT_TRUE(RunUntilKeyIsGone(Seconds(30)));
}

TEST_F(SafeguardsTest, AScrubberThatACompactionHoldsUpMissesTheKey) {
  const WithSeededBug bug(SeededBug::kKeyCheckHeldByCompaction);
  CompactSlowly(/*hundreds_of_events=*/1);
  Run(Seconds(40));
  ReturnKey(follower());
  EXPECT_FALSE(RunUntilKeyIsGone(Seconds(30)));
}

}  // namespace
}  // namespace conclave::sim
