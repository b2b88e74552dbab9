// A store whose large values are in value files: what is stored, what is read, and how space comes
// back. Corruption and crashes are in large_values_faults_test.cc.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <semaphore>
#include <string>

#include "absl/time/clock.h"
#include "base/posix_clock.h"
#include "base/posix_executor.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/snapshot.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/testing/large_values_fixture.h"

namespace conclave::kv {
namespace {

using Operation = MemoryFileSystem::Operation;

constexpr int kLargeKeys = 200;
constexpr uint64_t kLiveBytes = kLargeKeys * kLargeValueBytes;

std::string AllRows(const Engine& engine) {
  return SnapshotReader(engine.NewView()).Next("", SIZE_MAX);
}

WriteBatch EventBatch(int64_t revision, size_t value_bytes) {
  const std::string value(value_bytes, 'v');
  std::string row;
  SetEvent({.key = "key", .record = {.mod = {}, .value = value}, .previous = {}}, row);
  WriteBatch batch;
  batch.Put(HistoryKey({revision, 0}), row);
  return batch;
}

// Returns false only after the limit for a hang.
bool Eventually(absl::FunctionRef<bool()> condition) {
  const PosixClock clock;
  const Instant give_up = clock.Now() + Seconds(60);
  while (!condition()) {
    if (clock.Now() > give_up) return false;
    absl::SleepFor(absl::Milliseconds(5));  // tidy: allow(determinism) waits for the engine
  }
  return true;
}

TEST(LargeValuesTest, AValueIsStoredOnceAndOutsideTheTables) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, kLargeKeys, 0);
  store.Restart();
  EXPECT_THAT(BytesEndingIn(store.fs(), ".values"),
              testing::AllOf(testing::Gt(kLiveBytes), testing::Lt(kLiveBytes * 101 / 100)));
  EXPECT_LT(BytesEndingIn(store.fs(), ".ldb"), kLiveBytes / 10);
  EXPECT_GT(store.engine().SizeBytes(), kLiveBytes);
  EXPECT_EQ(store.Read(LargeKey(7)), LargeKey(7) + "=" + LargeValue(7, 0));
}

TEST(LargeValuesTest, SnapshotsAreTheSameWithAndWithoutValueFiles) {
  TestStore in_memory;
  TestStore separated(EngineKind::kLevelDb, {}, LargeValueOptions());
  for (TestStore* store : {&in_memory, &separated}) {
    PutLargeValues(*store, kLargeKeys, 0);
    PutLargeValues(*store, kLargeKeys, 1, /*step=*/2);
  }
  EXPECT_EQ(in_memory->chain(), separated->chain());
  EXPECT_TRUE(AllRows(in_memory.engine()) == AllRows(separated.engine()));

  // All latest records arrive before the history rows that own their values.
  MemoryFileSystem disk;
  LockedFileSystem fs(&disk);
  const std::unique_ptr<Engine> incoming = *OpenLevelDbEngine(&fs, "db", LargeValueOptions());
  SnapshotReader reader(in_memory.engine().NewView());
  for (SnapshotWriter writer(incoming.get()); !writer.finished(); incoming->Flush()) {
    ASSERT_TRUE(writer.Write(reader.Next(writer.last_key(), 100'000)).ok());
  }
  EXPECT_TRUE(AllRows(*incoming) == AllRows(in_memory.engine()));
  EXPECT_LT(BytesEndingIn(fs, ""), kLiveBytes * 17 / 10) << "for 1.5 times the live bytes";
}

TEST(LargeValuesTest, AStoreWithoutValueFilesOpensAndEarlierReleasesRejectOneWithThem) {
  LevelDbOptions earlier = LargeValueOptions();
  earlier.values = {};
  TestStore store(EngineKind::kLevelDb, {}, earlier);
  PutLargeValues(store, kLargeKeys, 0);
  const std::string rows = AllRows(store.engine());
  store.RestartWith(LargeValueOptions());
  EXPECT_TRUE(AllRows(store.engine()) == rows);

  ASSERT_TRUE(store.Put("small", "value").ok());
  store.RestartWith(earlier);
  store.RestartWith(LargeValueOptions());
  PutLargeValues(store, kLargeKeys, 1, /*step=*/2);
  CompactAll(store);
  store.Restart();
  EXPECT_EQ(store.Read(LargeKey(2), LargeKey(4)),
            LargeKey(2) + "=" + LargeValue(2, 1) + " " + LargeKey(3) + "=" + LargeValue(3, 0));

  for (const std::string_view format : {kFormat, kFormatWithUsers}) {
    EXPECT_EQ(store.engine().Get(kFormatKey), format);
    const std::unique_ptr<MemoryFileSystem> copy = store.disk().Copy();
    LockedFileSystem fs(copy.get());
    const std::unique_ptr<Engine> engine = *OpenLevelDbEngine(&fs, "db", earlier);
    EXPECT_THAT(Store::Open(engine.get(), {}, {}).status().ToString(),
                testing::HasSubstr("the store has format 8+" + std::string(format)));
    WriteBatch users;
    users.Put(kFormatKey, kFormatWithUsers);
    store.engine().Write(users);
    store.Restart();
  }
}

TEST(LargeValuesTest, ValuesThatAnEarlierReleaseLeftInTablesGiveTheirSpaceBack) {
  LevelDbOptions earlier = LargeValueOptions();
  earlier.values = {};
  TestStore store(EngineKind::kLevelDb, {}, earlier);
  PutLargeValues(store, kLargeKeys, 0);
  store.RestartWith(LargeValueOptions(/*drained=*/false));
  ASSERT_GT(BytesEndingIn(store.fs(), ".ldb"), 2 * kLiveBytes);
  PutLargeValues(store, kLargeKeys, 1);
  CompactAll(store);
  EXPECT_TRUE(Eventually([&] { return BytesEndingIn(store.fs(), ".ldb") < kLiveBytes / 2; }));
}

TEST(LargeValuesTest, AFormatRowThatComesAfterTheValuesGetsItsPrefix) {
  MemoryFileSystem disk;
  LockedFileSystem fs(&disk);
  LevelDbOptions options = LargeValueOptions();
  std::unique_ptr<Engine> engine = *OpenLevelDbEngine(&fs, "db", options);
  engine->Write(EventBatch(2, kLargeValueBytes));
  engine->Flush();
  WriteBatch last;
  last.Put(kFormatKey, kFormat);
  engine->Write(last);
  engine->Flush();
  engine.reset();
  options.values = {};
  EXPECT_EQ((*OpenLevelDbEngine(&fs, "db", options))->Get(kFormatKey), "8+6");
}

TEST(LargeValuesTest, RequestsThatNeedNoValueReadNoValueFile) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  ASSERT_TRUE(store.Grant(5).ok());
  ASSERT_TRUE(store.Put("leased", LargeValue(0, 0), 5).ok());
  PutLargeValues(store, 20, 0);
  store.Restart();
  int reads = 0;
  store.disk().SetFault([&reads](Operation operation, const std::string& path) {
    reads += operation == Operation::kRead && path.ends_with(".values") ? 1 : 0;
    return absl::OkStatus();
  });
  const int64_t before = store->revision();
  ASSERT_TRUE(store.Put(LargeKey(0), "small").ok());
  EXPECT_EQ(store.Delete(LargeKey(1), LargeKey(4)), 3);
  ASSERT_TRUE(store.Revoke(5).ok());
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key(LargeKey(5));
  txn.mutable_compare(0)->set_version(1);
  *txn.add_success()->mutable_request_put() = TestStore::PutRequest(LargeKey(5), "small");
  const ApplyResult swapped = store.Run(CommandKind::kTxn, txn);
  EXPECT_TRUE(std::get<etcdserverpb::TxnResponse>(swapped.response).succeeded());
  etcdserverpb::RangeRequest keys;
  keys.set_key("key");
  keys.set_range_end("kez");
  keys.set_keys_only(true);
  EXPECT_EQ(store.Range(keys)->kvs_size(), 17);
  keys.set_revision(before);
  EXPECT_EQ(store.Range(keys)->kvs_size(), 20);
  CompactAll(store);
  EXPECT_EQ(reads, 0);
  EXPECT_EQ(store.Read(LargeKey(9)), LargeKey(9) + "=" + LargeValue(9, 0));
  EXPECT_GT(reads, 0);
  store.disk().SetFault(nullptr);
}

TEST(LargeValuesTest, AValueThatIsNotCachedIsAMissInsteadOfAWait) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, 2, 0);
  store.Restart();
  const std::string key = LatestKey(LargeKey(1));
  const auto misses = [&] {
    const CachedOnly cached_only;
    const bool found = store.engine().Get(key).has_value();
    EXPECT_NE(found, cached_only.missed());
    return cached_only.missed();
  };
  ASSERT_TRUE(store.engine().GetValueOrPointer(key));
  EXPECT_TRUE(misses()) << "the file is not open";
  ASSERT_TRUE(store.engine().Get(key));
  EXPECT_FALSE(misses());
  store.disk().SetCold(true);
  EXPECT_TRUE(misses());
}

TEST(LargeValuesTest, SpaceComesBackAfterACompactionWithoutFurtherWrites) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions(/*drained=*/false));
  PutLargeValues(store, kLargeKeys, 0);
  PutLargeValues(store, kLargeKeys, 1, /*step=*/2);
  store.Restart();
  // Every file keeps some live values, so they have to be rewritten.
  for (int key = 0; key < kLargeKeys; key += 10)
    store.Delete(LargeKey(key + 2), LargeKey(key + 10));
  CompactAll(store);
  EXPECT_TRUE(Eventually(
      [&] { return BytesEndingIn(store.fs(), ".values") <= kLiveBytes / 5 * 172 / 100; }));
  EXPECT_EQ(store.Read(LargeKey(10), LargeKey(20)),
            LargeKey(10) + "=" + LargeValue(10, 1) + " " + LargeKey(11) + "=" + LargeValue(11, 0));
  store.Delete("key", "kez");
  CompactAll(store);
  EXPECT_TRUE(Eventually([&] { return FilesEndingIn(store.fs(), ".values").empty(); }));
}

TEST(LargeValuesTest, DeadBytesAreRememberedAcrossRestarts) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, kLargeKeys, 0);
  // No single round leaves enough dead bytes for a collection.
  for (int round = 0; round < 4; ++round) {
    for (int key = round; key < kLargeKeys; key += 5) store.Delete(LargeKey(key));
    CompactAll(store);
    store.Restart();
  }
  // The first flush collects, and the second one stores the new list of files.
  for (int flush = 0; flush < 2; ++flush) {
    ASSERT_TRUE(store.Put("small", "value").ok());
    store.engine().Flush();
  }
  EXPECT_LE(BytesEndingIn(store.fs(), ".values"), kLiveBytes / 5 * 172 / 100);
}

TEST(LargeValuesTest, RareLargeValuesDoNotMakeAFileEach) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  for (int key = 0; key < 100; ++key) {
    ASSERT_TRUE(store.Put(LargeKey(key), LargeValue(key, 0)).ok());
    store.engine().Flush();
  }
  EXPECT_LT(FilesEndingIn(store.fs(), ".values").size(), 25u);
}

TEST(LargeValuesTest, AViewKeepsItsValuesUntilItIsGone) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions(/*drained=*/false));
  PutLargeValues(store, kLargeKeys, 0);
  store.Restart();
  const std::string rows = AllRows(store.engine());
  const std::string held = FilesEndingIn(store.fs(), ".values").front();
  std::unique_ptr<EngineView> view = store.engine().NewView();
  ASSERT_TRUE(store.Put("later", LargeValue(0, 0)).ok());
  store.engine().Flush();
  const std::string later = FilesEndingIn(store.fs(), ".values").back();
  store.Delete("key", "m");
  CompactAll(store);
  ASSERT_TRUE(Eventually([&] { return !store.fs().Exists(later); }));
  EXPECT_TRUE(store.fs().Exists(held));
  EXPECT_TRUE(SnapshotReader(std::move(view)).Next("", SIZE_MAX) == rows);
  EXPECT_TRUE(Eventually([&] { return FilesEndingIn(store.fs(), ".values").empty(); }));
}

TEST(LargeValuesTest, AFlushThatWaitsForSpaceRemovesFilesThatAViewHasReleased) {
  std::atomic<bool> full = false;
  std::atomic<int> refused = 0;
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  store.disk().SetFault([&](Operation operation, const std::string& path) {
    if (operation == Operation::kRemove && path.ends_with(".values")) full = false;
    if (!full || operation != Operation::kWrite) return absl::OkStatus();
    ++refused;
    return absl::ResourceExhaustedError("no space left on device");
  });
  store.RestartWith(LargeValueOptions(/*drained=*/false));
  ASSERT_TRUE(store.Put("held", LargeValue(0, 0)).ok());
  store.engine().Flush();
  std::unique_ptr<EngineView> view = store.engine().NewView();
  ASSERT_TRUE(store.Put("later", LargeValue(0, 0)).ok());
  store.Delete("held", "m");
  store.engine().Flush();
  CompactAll(store);
  ASSERT_TRUE(Eventually([&] { return FilesEndingIn(store.fs(), ".values").size() == 1; }));
  full = true;
  ASSERT_TRUE(store.Put("small", "value").ok());
  PosixExecutor flusher("flusher");
  flusher.Post([&] { store.engine().Flush(); });
  // Enough retries for the collector to have started waiting for the flush.
  EXPECT_TRUE(Eventually([&] { return refused > 15; }));
  view.reset();
  EXPECT_TRUE(Eventually([&] { return !full; }));
  full = false;
}

// Returns true if the row is a latest record with one of the key's values.
bool IsWholeRecord(int key, std::string_view row) {
  const std::string_view value = ReadRecord(row, "").value;
  return value.size() == kLargeValueBytes && value.starts_with(fmt::format("{} of round ", key));
}

TEST(LargeValuesTest, OtherThreadsReadWhileValuesAreFlushedAndCollected) {
  constexpr int kKeys = 20;
  LevelDbOptions options = LargeValueOptions(/*drained=*/false);
  options.open_value_files_max = 1;
  TestStore store(EngineKind::kLevelDb, {}, options);
  PutLargeValues(store, kKeys, 0);
  std::atomic<bool> done = false;
  PosixExecutor getter("getter");
  PosixExecutor scanner("scanner");
  getter.Post([&] {
    for (int key = 0; !done; key = (key + 1) % kKeys) {
      ASSERT_TRUE(IsWholeRecord(key, store.engine().Get(LatestKey(LargeKey(key))).value()));
    }
  });
  scanner.Post([&] {
    while (!done) {
      const std::unique_ptr<Iterator> it = store.engine().NewIterator();
      it->Seek(LatestKey(LargeKey(0)));
      for (int key = 0; key < kKeys; ++key, it->Next()) {
        ASSERT_TRUE(it->Valid() && IsWholeRecord(key, it->value()));
      }
    }
  });
  for (int round = 1; round <= 100; ++round) {
    PutLargeValues(store, kKeys, round, /*step=*/1 + round % 3);
    CompactAll(store);
  }
  done = true;
}

TEST(LargeValuesTest, TheBufferFillsOnlyAsFastAsTheDiskTakesTheValues) {
  LevelDbOptions options = LargeValueOptions(/*drained=*/false);
  options.write_buffer_bytes = 2 << 20;  // for 4 MiB of values, which the disk takes in 4 parts
  std::counting_semaphore<> parts(0);
  std::atomic<int> waiting = 0;
  std::atomic<bool> woken = false;
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  store.disk().SetFault([&](Operation operation, const std::string& path) {
    if (operation == Operation::kWriteBack && path.ends_with(".values") && ++waiting <= 2) {
      parts.acquire();
    }
    return absl::OkStatus();
  });
  store.RestartWith(options);
  // Goes past the store, whose lookups would wait for the blocked disk.
  int64_t revision = store->revision();
  const auto write = [&] { store.engine().Write(EventBatch(++revision, 100 << 10)); };
  for (int i = 0; i < 41; ++i) write();
  // The flush waits for a part once it has written the next one, and for the last two at its end.
  for (int part = 1; part <= 2; ++part) {
    EXPECT_TRUE(Eventually([&] { return waiting == part; }));
    EXPECT_EQ(woken.exchange(false), part > 1);
    int writes = 0;
    for (; store.engine().HasRoom(); ++writes) write();
    EXPECT_THAT(writes, testing::AllOf(testing::Ge(4), testing::Le(11))) << "part " << part;
    store.engine().AwaitRoom([&woken] { woken = true; });
    parts.release();
  }
  store.engine().Flush();
}

}  // namespace
}  // namespace conclave::kv
