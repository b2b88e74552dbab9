// Whole members that run short of quota or disk space, and get it back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/mvcc/space_survey.h"
#include "server/stages/pressure_compactor.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

class SpaceRecoveryTest : public testing::Test {
 protected:
  static constexpr uint64_t kQuota = 100'000;
  static constexpr uint64_t kFreeMin = 64 << 20;

  void Start(UnderPressure mode, uint64_t quota = kQuota, size_t members = 3) {
    options_.space.directories = {"wal"};
    options_.space.quota_bytes = quota;
    options_.auto_compaction.under_pressure = mode;
    cluster_.emplace(members, 7, options_);
    ASSERT_TRUE(cluster_->RunUntilLeader());
    cluster_->Run(Seconds(2));
    member_ = (cluster_->leader() + 1) % members;
  }

  // These belong to a follower, if there is one.
  Node& node() { return cluster_->node(member_); }
  kv::Store& store() { return node().store(); }
  void SetFreeBytes(uint64_t bytes) {
    for (const size_t i : short_members_) cluster_->disk(i).SetFreeBytes(bytes);
    cluster_->Run(Seconds(8));
  }
  void Restart(bool clean) {
    clean ? cluster_->Stop(member_) : cluster_->Crash(member_);
    cluster_->Restart(member_);
    cluster_->Run(Seconds(5));
  }

  bool Propose(kv::CommandKind kind, const google::protobuf::Message& request) {
    const auto ok = std::make_shared<std::optional<bool>>();
    node().Propose(kind, request.SerializeAsString(),
                   [ok](const kv::ApplyResult& result) { *ok = result.status.ok(); });
    while (!ok->has_value()) cluster_->Run(Milliseconds(20));
    return **ok;
  }
  // The default size is about one percent of the quota.
  bool Put(const std::string& key, size_t bytes = 933) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(std::string(bytes, 'v'));
    return node().space().HasRoomFor(key.size() + bytes + 256) &&
           Propose(kv::CommandKind::kPut, put);
  }
  void Overwrite(int times) {
    for (int i = 0; i < times; ++i) ASSERT_TRUE(Put("hot")) << i;
  }
  void PutKeys(const std::string& prefix, int count, size_t padding, size_t value_bytes) {
    etcdserverpb::TxnRequest txn;
    for (int i = 0; i < count; ++i) {
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(prefix + std::to_string(i) + std::string(padding, 'k'));
      put.set_value(std::string(value_bytes, 'v'));
    }
    ASSERT_TRUE(Propose(kv::CommandKind::kTxn, txn));
  }
  static etcdserverpb::DeleteRangeRequest DeleteOf(const std::string& prefix) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(prefix);
    request.set_range_end(prefix + "~");
    return request;
  }
  void Delete(const std::string& prefix) {
    ASSERT_TRUE(Propose(kv::CommandKind::kDeleteRange, DeleteOf(prefix)));
  }
  void Compact() {
    etcdserverpb::CompactionRequest request;
    request.set_revision(store().revision());
    ASSERT_TRUE(Propose(kv::CommandKind::kCompact, request));
    cluster_->Run(Seconds(8));
  }
  void FillQuotaWithEmptyValues() {
    for (int i = 0; Put("k" + std::to_string(i) + std::string(900, 'k'), 0); ++i) ASSERT_LT(i, 200);
    cluster_->Run(Seconds(3));
    ASSERT_TRUE(IsOutOfSpace(store()));
  }
  void ExpectShortLogAcrossRestarts() {
    for (const size_t members : {1, 3}) {
      for (const bool clean : {true, false}) {
        options_.core.tail_entries_max = 5;
        Start(UnderPressure::kNever, 0, members);
        for (int run = 0; run < 10; ++run) {
          Overwrite(10);
          Restart(clean);
        }
        const raft::LogIndex old(store().applied_index() - 60);
        EXPECT_FALSE(node().core().LogStartAt(old).has_value()) << members << " " << clean;
      }
    }
  }

  NodeOptions options_;
  std::optional<TestCluster> cluster_;
  size_t member_ = 0;
  std::vector<size_t> short_members_ = {0, 1, 2};  // for SetFreeBytes
};

TEST_F(SpaceRecoveryTest, LoggedBytesCountAcrossRestarts) {
  options_.log_keeper.bytes_max = 25'000;
  ExpectShortLogAcrossRestarts();
}

TEST_F(SpaceRecoveryTest, LoggedEntriesCountAcrossRestarts) {
  options_.log_keeper.entries_max = 30;
  ExpectShortLogAcrossRestarts();
}

TEST_F(SpaceRecoveryTest, OneCompactionFreesAQuotaFullOfKeysWithoutValues) {
  Start(UnderPressure::kNever);
  FillQuotaWithEmptyValues();
  Delete("k");
  Compact();
  Overwrite(40);
  Restart(/*clean=*/false);
  Overwrite(40);
}

TEST_F(SpaceRecoveryTest, TheAlarmLeavesSpaceToDeleteAllKeys) {
  Start(UnderPressure::kNever, 0);
  SetFreeBytes(kFreeMin + 1'000'000);
  PutKeys("values", 1000, 0, 500);
  cluster_->Run(Seconds(2));
  EXPECT_FALSE(IsOutOfSpace(store())) << "a delete writes no values";
  PutKeys("keys", 1000, 500, 0);
  cluster_->Run(Seconds(2));
  EXPECT_TRUE(IsOutOfSpace(store()));
  Restart(/*clean=*/true);
  EXPECT_TRUE(IsOutOfSpace(store()));
  EXPECT_TRUE(node().space().CheckDelete(DeleteOf("keys")).ok());
  Delete("keys");
  Compact();
  EXPECT_TRUE(Put("a"));
}

TEST_F(SpaceRecoveryTest, WithoutTheReserveOnlyDeletesThatFitAreAccepted) {
  Start(UnderPressure::kNever, 0);
  PutKeys("k", 1000, 500, 0);
  SetFreeBytes(0);
  EXPECT_THAT(node().space().CheckDelete(DeleteOf("k")).ToString(),
              testing::HasSubstr("too full to delete 1000 keys"));
  etcdserverpb::TxnRequest txn;
  *txn.add_failure()->mutable_request_delete_range() = DeleteOf("k1");
  EXPECT_TRUE(node().space().CheckDelete(txn).ok());
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_delete_range() =
      DeleteOf("k");
  EXPECT_FALSE(node().space().CheckDelete(txn).ok());
}

TEST_F(SpaceRecoveryTest, OnlyDeletesThatFitInMemoryAreAccepted) {
  options_.space.delete_memory_bytes = 2 << 20;
  Start(UnderPressure::kNever, 0);
  PutKeys("long", 1000, 500, 0);
  PutKeys("short", 3000, 0, 100);
  const absl::Status rejected = node().space().CheckDelete(DeleteOf("long"));
  EXPECT_TRUE(absl::IsInvalidArgument(rejected));
  EXPECT_THAT(rejected.ToString(), testing::ContainsRegex("1000 keys .* at most 3[0-9][0-9] keys"));
  EXPECT_TRUE(node().space().CheckDelete(DeleteOf("long1")).ok());

  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = DeleteOf("short");
  *txn.add_failure()->mutable_request_delete_range() = DeleteOf("short");
  EXPECT_TRUE(node().space().CheckDelete(txn).ok()) << "only one branch runs";
  PutKeys("tiny", 3000, 0, 0);
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_delete_range() =
      DeleteOf("tiny");
  EXPECT_FALSE(node().space().CheckDelete(txn).ok());
}

TEST_F(SpaceRecoveryTest, TheSampleFindsAFewHugeKeysAmongManySmallOnes) {
  Start(UnderPressure::kNever, 0, 1);
  const auto estimate = [this] { return kv::EstimateCleanupBytes(*store().ViewAll().engine); };
  PutKeys("a", 2000, 0, 0);
  const uint64_t exact = estimate();
  for (char prefix = 'b'; prefix < 'u'; ++prefix) PutKeys({prefix}, 2000, 0, 0);
  EXPECT_NEAR(estimate(), 20 * exact, exact);
  PutKeys("huge", 10, 100'000, 0);
  EXPECT_GT(estimate(), 20 * exact + 7'000'000);
  EXPECT_LT(estimate(), kv::kCleanupPerKeptByteMax * store().KeptBytes());
}

TEST_F(SpaceRecoveryTest, PressureCompactsOnlyAsFarAsNeeded) {
  Start(UnderPressure::kAlways);
  Overwrite(79);
  cluster_->Run(Seconds(30));
  EXPECT_EQ(store().compact_revision(), -1);
  EXPECT_FALSE(node().pressure().last());
  for (int i = 0; i < 300; ++i) {
    Overwrite(1);
    ASSERT_NEAR(store().KeptBytes(), 75'000, 7'000) << i;
  }
  ASSERT_TRUE(node().pressure().last());
  EXPECT_FALSE(node().pressure().last()->for_disk);
}

TEST_F(SpaceRecoveryTest, OtherClustersKeepTheirHistoryUntilPutsFail) {
  for (const UnderPressure mode : {UnderPressure::kNever, UnderPressure::kWithTree}) {
    Start(mode);
    Overwrite(99);
    EXPECT_FALSE(Put("hot"));
    SetFreeBytes(kFreeMin);
    EXPECT_EQ(store().compact_revision(), -1);
  }
}

TEST_F(SpaceRecoveryTest, RecentHistoryStaysIfLiveKeysUseMostOfTheQuota) {
  Start(UnderPressure::kAlways);
  PutKeys("k", 82, 0, 933);
  Overwrite(4);
  EXPECT_EQ(store().compact_revision(), -1);
  for (int i = 0; i < 100; ++i) {
    Overwrite(1);
    ASSERT_GE(store().revision() - store().compact_revision(), 2) << i;
  }
}

TEST_F(SpaceRecoveryTest, ADeleteAloneClearsTheAlarmUnderPressure) {
  Start(UnderPressure::kAlways);
  FillQuotaWithEmptyValues();
  EXPECT_EQ(store().compact_revision(), -1) << "it would free nothing";
  Delete("k");
  cluster_->Run(Seconds(8));
  Overwrite(200);
}

TEST_F(SpaceRecoveryTest, ALargeDeleteOutlastsRestartsUntilPutsNeedItsSpace) {
  Start(UnderPressure::kAlways);
  PutKeys("k", 420, 0, 100);
  const int64_t before = store().revision();
  Delete("k");
  for (member_ = 0; member_ < 3; ++member_) Restart(/*clean=*/false);
  member_ = 0;
  EXPECT_FALSE(node().pressure().WouldEndanger(before, 1'000));
  Overwrite(23);
  EXPECT_TRUE(node().pressure().WouldEndanger(before, 1'000));
  EXPECT_LE(store().compact_revision(), before);
  EXPECT_TRUE(Put("large", 30'000)) << "the spared history must not make a put fail";
  Overwrite(100);
  EXPECT_GT(store().compact_revision(), before);
}

TEST_F(SpaceRecoveryTest, ARunOfSmallDeletesIsSparedForAnHourButOlderHistoryIsNot) {
  Start(UnderPressure::kAlways, kQuota, 1);
  Overwrite(5);
  const int64_t older = store().revision();
  PutKeys("k", 420, 1, 100);
  for (int i = 0; i < 420; ++i) Delete("k" + std::to_string(i) + "k");
  cluster_->Run(Seconds(3'500));
  EXPECT_EQ(store().compact_revision(), older);
  cluster_->Run(Seconds(200));
  EXPECT_LT(store().KeptBytes(), 80'000U);
}

TEST_F(SpaceRecoveryTest, RepeatedLargeDeletesMakeNoPutFail) {
  Start(UnderPressure::kAlways);
  for (int round = 0; round < 40; ++round) {
    for (int i = 0; i < round; ++i) ASSERT_TRUE(Put("k" + std::to_string(i))) << round;
    Delete("k");
  }
}

TEST_F(SpaceRecoveryTest, ATightDiskSparesALargeDeleteUntilTheAlarmIsNear) {
  Start(UnderPressure::kAlways, 0, 1);
  short_members_ = {0};
  PutKeys("k", 100, 0, 10'000);
  const int64_t before = store().revision();
  Delete("k");
  for (int i = 0; i < 12; ++i) ASSERT_TRUE(Put("hot", 1'000'000));
  SetFreeBytes(kFreeMin + (46 << 20));
  EXPECT_LE(store().compact_revision(), before);
  EXPECT_TRUE(node().pressure().WouldEndanger(before, 1));
  SetFreeBytes(kFreeMin + (28 << 20));
  EXPECT_GT(store().compact_revision(), before);
}

TEST_F(SpaceRecoveryTest, ARejectedLargePutSucceedsWhenItIsRetried) {
  Start(UnderPressure::kAlways);
  Overwrite(70);
  EXPECT_FALSE(Put("never", kQuota));
  cluster_->Run(Seconds(1));
  EXPECT_EQ(store().compact_revision(), -1);
  EXPECT_FALSE(Put("large", 40'000));
  cluster_->Run(Seconds(1));
  EXPECT_TRUE(Put("large", 40'000));
}

TEST_F(SpaceRecoveryTest, TheDiskOfAMinorityCausesNoCompactionAndRejectsNoDelete) {
  Start(UnderPressure::kAlways, 0);
  Overwrite(100);
  for (const uint64_t free : {kFreeMin + 100'000, kFreeMin - 1, uint64_t{0}}) {
    cluster_->disk(member_).SetFreeBytes(free);
    cluster_->Run(Seconds(8));
    EXPECT_EQ(store().compact_revision(), -1) << free;
  }
  PutKeys("k", 1000, 500, 0);
  cluster_->Run(Seconds(8));
  EXPECT_TRUE(node().space().CheckDelete(DeleteOf("k")).ok());
}

TEST_F(SpaceRecoveryTest, ANeededFollowersDiskCausesACompactionOnlyIfThatHelps) {
  Start(UnderPressure::kAlways, 0);
  cluster_->Crash(3 - cluster_->leader() - member_);
  short_members_ = {member_};
  Overwrite(100);
  SetFreeBytes(0);
  SetFreeBytes(kFreeMin + (32 << 20));
  EXPECT_EQ(store().compact_revision(), -1);
  SetFreeBytes(kFreeMin + (16 << 20) + 100'000);
  EXPECT_NEAR(store().compact_revision(), 50, 5);
  ASSERT_TRUE(node().pressure().last());
  EXPECT_TRUE(node().pressure().last()->for_disk);

  SetFreeBytes(kFreeMin + (32 << 20));
  EXPECT_TRUE(node().pressure().last()) << "a compaction can free that much";
  SetFreeBytes(kFreeMin + (1 << 30));
  EXPECT_FALSE(node().pressure().last()) << "the operator has enlarged the disk";
}

}  // namespace
}  // namespace conclave::server
