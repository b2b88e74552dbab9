// Deleted rows that have returned (decision 0039): the check finds them, commands and the collector
// survive them, and the salvage leaves them out.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "kvstore/backup/salvage_store.h"
#include "kvstore/mvcc/key_check.h"
#include "kvstore/testing/large_values_fixture.h"

namespace conclave::kv {
namespace {

class ReturnedRowsTest : public ::testing::Test {
 protected:
  // Remembers all rows as they are stored now.
  void Remember() {
    store_.engine().Flush();
    const std::unique_ptr<Iterator> it = store_.engine().NewIterator();
    for (it->Seek(""); it->Valid(); it->Next()) {
      earlier_[std::string(it->key())] = it->value_or_pointer();
    }
  }
  // Restores the first remembered row with this prefix that has been deleted.
  void BringBack(char prefix) {
    WriteBatch batch;
    for (const auto& [key, row] : earlier_) {
      const bool deleted = key[0] == prefix && !store_.engine().GetValueOrPointer(key);
      if (deleted && batch.empty()) batch.Put(key, row);
    }
    ASSERT_FALSE(batch.empty());
    store_.Restart();  // collects the dead values
    store_.engine().Write(batch);
    store_.Restart();
  }
  void ReturnKey(bool compacted) {
    PutLargeValues(store_, 1, 0);
    Remember();
    store_.Delete(LargeKey(0));
    if (compacted) CompactAll(store_);
    BringBack(kLatestPrefix);
  }
  void PutKeys(int keys) {
    for (int key = 1; key <= keys; ++key) ASSERT_TRUE(store_.Put(LargeKey(key), "small").ok());
  }
  // Runs a pass, and returns its contradiction.
  std::string Check() {
    for (KeyCheck check;;) {
      const KeyCheck::Result result = check.Step(store_->ViewAll(), 16 << 10);
      store_.engine().Write(result.compacted);
      if (!result.contradiction.empty()) return result.contradiction;
      if (result.pass_ended) return result.pass_complete ? "" : "incomplete";
    }
  }
  void ExpectContradiction(const char* text) { EXPECT_THAT(Check(), ::testing::HasSubstr(text)); }

  TestStore store_{EngineKind::kLevelDb, {}, LargeValueOptions()};
  std::map<std::string, std::string> earlier_;
};

TEST_F(ReturnedRowsTest, AHealthyStorePassesWhileItChangesBetweenTheSteps) {
  Random random(1);
  KeyCheck check;
  ASSERT_TRUE(store_.Grant(1).ok());
  for (int passes = 0, steps = 0; passes < 3; ++steps) {
    ASSERT_LT(steps, 2000);
    const int first = static_cast<int>(random.Below(1500));
    for (int key = first; key < first + 40; ++key) {
      ASSERT_TRUE(store_.Put(LargeKey(key), std::string(key, 'v'), random.OneIn(5) ? 1 : 0).ok());
    }
    if (random.OneIn(20)) store_.Delete(LargeKey(first), LargeKey(first + 500));
    if (random.OneIn(10)) store_.Compact(store_->revision() - 20).IgnoreError();
    if (random.OneIn(3)) store_.CompactFully();
    store_->CompactStep();
    const KeyCheck::Result result = check.Step(store_->ViewAll(), 64 << 10);
    ASSERT_EQ(result.contradiction, "");
    ASSERT_TRUE(result.compacted.empty() && result.pass_ended == result.pass_complete);
    passes += result.pass_ended ? 1 : 0;
  }
}

TEST_F(ReturnedRowsTest, TheCheckOfOldEventsEndsAlthoughEachPassIsAbandoned) {
  PutKeys(100);
  ASSERT_TRUE(store_.Compact(store_->revision()).ok());
  KeyCheck check;
  const auto step = [&] { return check.Step(store_->ViewAll(), 16 << 10); };
  int steps_before_old_events = 0;
  while (!step().awaits_removal) ASSERT_LT(++steps_before_old_events, 1000);
  store_.CompactFully();
  for (int passes = 1; !step().pass_complete; ++passes) {
    ASSERT_LT(passes, 1000);
    check.Restart();
    for (int i = 0; i < steps_before_old_events; ++i) step();
  }
}

TEST_F(ReturnedRowsTest, AKeyIsFoundAlsoAfterItsBucketHasOverflowed) {
  ReturnKey(/*compacted=*/false);
  ExpectContradiction("totals");
  PutKeys(600);
  store_.Restart();
  ExpectContradiction("totals");
}

TEST_F(ReturnedRowsTest, CommandsOnAKeyWithoutItsValueNeitherExitNorHideIt) {
  ReturnKey(/*compacted=*/true);
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(LargeKey(0));
  request.set_prev_kv(true);
  EXPECT_TRUE(store_.Run(CommandKind::kDeleteRange, request).status.ok());
  CompactAll(store_);
  store_.Restart();
  ExpectContradiction("totals");
}

TEST_F(ReturnedRowsTest, AKeyWithoutItsEventIsFound) {
  PutKeys(10);
  WriteBatch batch;
  batch.Delete(HistoryKey({9, 0}));
  store_.engine().Write(batch);
  ExpectContradiction("revision 9 is not in the history");
}

TEST_F(ReturnedRowsTest, ABucketIsFound) {
  PutKeys(600);
  Remember();
  store_.Delete(LargeKey(10), LargeKey(590));
  BringBack(kCountPrefix);
  ExpectContradiction("totals");
}

TEST_F(ReturnedRowsTest, AnAttachmentIsFoundAndItsLeaseCanBeRevoked) {
  ASSERT_TRUE(store_.Grant(1).ok() && store_.Put("key", "value", 1).ok());
  Remember();
  store_.Delete("key");
  BringBack(kAttachmentPrefix);
  ExpectContradiction("lease");
  EXPECT_TRUE(store_.Revoke(1).ok());
  BringBack(kAttachmentPrefix);
  EXPECT_EQ(Check(), "");
  ASSERT_TRUE(store_.Grant(1).ok() && store_.Put("key", "without a lease").ok());
  store_.Restart();
  EXPECT_TRUE(store_.Revoke(1).ok());
  EXPECT_EQ(store_.Read("key"), "key=without a lease");
}

TEST_F(ReturnedRowsTest, CompactedEventsAreDeletedAgain) {
  PutLargeValues(store_, 8, 0);
  Remember();
  ASSERT_TRUE(store_.Put(LargeKey(1), "replaced").ok());
  store_.Delete(LargeKey(2), LargeKey(7));
  CompactAll(store_);
  for (int event = 0; event < 2; ++event) BringBack(kHistoryPrefix);
  store_.Delete(LargeKey(0));
  CompactAll(store_);
  store_.Delete(LargeKey(7));
  store_.Restart();  // the collector meets the two events, whose values are gone
  EXPECT_EQ(Check(), "");
  for (int64_t revision = 2; revision <= 9; ++revision) {
    EXPECT_EQ(store_.engine().Get(HistoryKey({revision, 0})).has_value(), revision == 9);
  }
}

TEST_F(ReturnedRowsTest, ACorruptBlockIsNoContradiction) {
  PutKeys(300);
  store_.Restart();
  for (const std::string& path : FilesEndingIn(store_.fs(), ".ldb")) {
    const size_t at = store_.disk().Contents(path).find("small");
    if (at != std::string::npos) store_.disk().Damage(path, at, "rot");
  }
  EXPECT_EQ(Check(), "incomplete");
}

TEST_F(ReturnedRowsTest, TheSalvageLeavesOutTheKeyBeforeAndAfterACompaction) {
  for (int version = 1; version <= 8; ++version) PutKeys(1);  // the last one has a pointer
  ReturnKey(/*compacted=*/false);
  for (int round = 0; round < 2; ++round) {
    MemoryEngine rows;
    MemoryEngine sorter;
    MemoryEngine target;
    TableSalvage remains(&store_.fs(), "db", &rows);
    std::string reported;
    ASSERT_TRUE(remains.Load().ok());
    ASSERT_TRUE(SalvageStore(remains, sorter, target, [&](auto& line) { reported += line; }).ok());
    EXPECT_EQ(reported, "key \"key0000\", which had returned after its delete");
    EXPECT_FALSE(target.Get(LatestKey(LargeKey(0))));
    EXPECT_TRUE(target.Get(LatestKey(LargeKey(1))));
    CompactAll(store_);
    store_.Restart();
  }
}

}  // namespace
}  // namespace conclave::kv
