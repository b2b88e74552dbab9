// Corrupt values and table blocks: repair by reads and by the scrubber, readers that fail instead,
// and the salvage.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/backup/backup_image.h"
#include "kvstore/backup/salvage_store.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/leveldb_home.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/engine/scrubber.h"
#include "kvstore/testing/large_values_fixture.h"

namespace conclave::kv {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int kKeys = 300;

std::string SmallKey(int key) { return fmt::format("small{:04}", key); }
std::string SmallValue(int key) { return fmt::format("<{:>100}>", key); }

struct OnePeer : RepairSource {
  bool Fetch(std::span<const ValueId> ids, Accept accept) override {
    ++fetches;
    std::vector<std::string> copies;
    for (const ValueId id : ids) {
      std::string& copy = copies.emplace_back(store->engine().scrubber()->ReadCopy(id));
      if (lies && !copy.empty()) copy.back() ^= 1;
    }
    return accept(copies);
  }
  bool CanRebuild() override { return false; }
  void Log(std::string) override {}

  TestStore* store = nullptr;
  bool lies = false;
  int fetches = 0;
};

LevelDbOptions DrainedOptions() {
  LevelDbOptions options = StoreEngineOptions();
  options.drained = true;
  return options;
}

// Writes `with` at offset `skip` of `bytes`, in the newest `copies` files that contain them.
void Corrupt(TestStore& store, const std::string& bytes, const std::string& with, size_t skip = 20,
             int copies = 2) {
  std::vector<std::string> paths = FilesEndingIn(store.fs(), "");
  int found = 0;
  for (; !paths.empty() && found < copies; paths.pop_back()) {
    const size_t at = store.disk().Contents(paths.back()).find(bytes);
    if (at == std::string::npos) continue;
    store.disk().Damage(paths.back(), at + skip, with);
    ++found;
  }
  ASSERT_GT(found, 0);
}

class CorruptionTest : public ::testing::Test {
 protected:
  CorruptionTest() {
    for (TestStore* store : {&store_, &other_}) {
      PutLargeValues(*store, kKeys, 0);
      for (int key = 0; key < kKeys; ++key)
        EXPECT_TRUE(store->Put(SmallKey(key), SmallValue(key)).ok());
      store->Restart();
    }
    peer_->store = &other_;
    scrubber().SetSource(peer_);
  }

  Scrubber& scrubber() { return *store_.engine().scrubber(); }
  // Returns the number of steps.
  int Scrub(int passes = 2) {
    int steps = 0;
    for (; passes > 0 && steps < 1000; ++steps) passes -= scrubber().Step(64 << 10) ? 1 : 0;
    return steps;
  }
  void ExpectIntactOnDisk() {
    EXPECT_THAT(scrubber().report().unrepaired, IsEmpty());
    store_.Crash();  // a repair must be durable
    Scrub();
    EXPECT_EQ(scrubber().report().repaired + scrubber().report().unrepaired.size(), 0u);
  }

  TestStore store_{EngineKind::kLevelDb, {}, DrainedOptions()};
  TestStore other_{EngineKind::kLevelDb, {}, DrainedOptions()};
  const std::shared_ptr<OnePeer> peer_ = std::make_shared<OnePeer>();
};

TEST_F(CorruptionTest, TheScrubberRepairsLargeAndSmallValuesInBoundedSteps) {
  for (const int key : {0, 150, kKeys - 1}) Corrupt(store_, LargeValue(key, 0), "rot");
  Corrupt(store_, SmallValue(150), "rot");
  EXPECT_GE(Scrub(), kKeys * kLargeValueBytes / (68 << 10));
  EXPECT_EQ(scrubber().report().repaired, 5u);
  ExpectIntactOnDisk();
}

TEST_F(CorruptionTest, CommandsAndHashesSeeTheRepairedValue) {
  for (const int key : {10, 20, 30}) Corrupt(store_, LargeValue(key, 0), "rot");
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(LargeKey(10));
  compare.set_target(etcdserverpb::Compare::VALUE);
  compare.set_value(LargeValue(10, 0));
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(LargeKey(20));
  put.set_ignore_value(true);
  for (TestStore* store : {&store_, &other_}) store->Run(CommandKind::kTxn, txn);
  EXPECT_EQ(store_->chain(), other_->chain());
  EXPECT_EQ(store_->HashKv(0)->hash, other_->HashKv(0)->hash);
  ExpectIntactOnDisk();
}

TEST_F(CorruptionTest, AReadThatMayNotWaitAsksNoPeer) {
  store_.Read(LargeKey(11));
  Corrupt(store_, LargeValue(10, 0), "rot");
  Corrupt(store_, SmallValue(150), "rot");
  for (const std::string& key : {LargeKey(10), SmallKey(150)}) {
    const CachedOnly cached_only;
    store_.engine().Get(LatestKey(key));
    EXPECT_TRUE(cached_only.missed());
  }
  EXPECT_EQ(peer_->fetches, 0);
}

TEST_F(CorruptionTest, WrongCopiesAreRejectedAndTheRepairIsRetried) {
  Corrupt(store_, LargeValue(10, 0), "rot");
  Corrupt(store_, SmallValue(150), "rot");
  peer_->lies = true;
  Scrub();
  EXPECT_EQ(scrubber().report().unrepaired.size(), 3u);
  EXPECT_EQ(scrubber().report().repaired, 0u);
  peer_->lies = false;
  scrubber().Recheck();
  ExpectIntactOnDisk();
}

TEST_F(CorruptionTest, APeerWithTheSameBlockCorruptStillRepairsAnotherValue) {
  Corrupt(store_, SmallValue(150), "rot");
  Corrupt(other_, SmallValue(151), "rot");
  Scrub();
  ExpectIntactOnDisk();
}

TEST_F(CorruptionTest, ABackupFailsOnAValueOrBlockThatCannotBeRepaired) {
  peer_->lies = true;
  for (const std::string& value : {SmallValue(150), LargeValue(10, 0)}) {
    Corrupt(store_, value, "rot");
    const StoreView view = store_->ViewAll();
    EXPECT_THAT(BackupImage(view).Read(view, 1 << 30).status().ToString(),
                HasSubstr(value.size() == kLargeValueBytes ? "in the value" : "in the block"));
  }
}

TEST_F(CorruptionTest, TheFirstPassFindsATruncatedFileWhoseValuesThenComeFromThePeer) {
  const std::string path = FilesEndingIn(store_.fs(), ".values").at(0);
  ASSERT_TRUE((*store_.fs().Open(path, OpenMode::kMustExist))->Truncate(100'000).ok());
  EXPECT_LE(Scrub(1), 2);
  ASSERT_EQ(scrubber().report().unrepaired.size(), 1u);
  EXPECT_TRUE(scrubber().report().unrepaired.begin()->second.readable);
  EXPECT_EQ(store_.Read(LargeKey(200)), other_.Read(LargeKey(200)));
}

TEST_F(CorruptionTest, EveryFlippedBitOfABlockIsCorrectedButNoOtherChangeOfAByte) {
  const std::string path = FilesEndingIn(store_.fs(), ".ldb").at(0);
  const auto file = store_.fs().Open(path, OpenMode::kReadOnly);
  const auto blocks = ReadTableIndex(**file, path, [&](uint64_t offset, std::span<char> block) {
    return ReadBlock(**file, path, offset, block);
  });
  const std::string intact = *(*file)->ReadAt(blocks->back().offset, blocks->back().size);
  Random random(1);
  for (size_t at = 0; at < intact.size(); ++at) {
    std::string block = intact;
    block[at] = static_cast<char>(block[at] ^ (1 << random.Below(8)));
    ASSERT_TRUE(CorrectFlippedBit(block) && block == intact) << at;
    block[at] = static_cast<char>(block[at] ^ (random.Next() | 3));
    ASSERT_FALSE(CorrectFlippedBit(block)) << at;
  }
}

// The disk returns EIO for a page, and rejects a write to a part of it.
class UnreadablePageTest : public CorruptionTest {
 protected:
  // Adds a file whose values share their pages.
  UnreadablePageTest() {
    for (TestStore* store : {&store_, &other_}) {
      for (int key = 0; key < kKeys; ++key)
        EXPECT_TRUE(store->Put(OddKey(key), OddValue(key)).ok());
      store->Restart();
    }
    scrubber().SetSource(peer_);
    path_ = FilesEndingIn(store_.fs(), ".values").back();
  }

  static std::string OddKey(int key) { return fmt::format("odd{:04}", key); }
  static std::string OddValue(int key) { return fmt::format("[{:>1500}]", key); }

  // Makes all reads of files with this suffix fail, until the fault is reset.
  void FailReads(const std::string& suffix) {
    store_.disk().SetFault([suffix](MemoryFileSystem::Operation operation,
                                    const std::string& path) {
      const bool fails = operation == MemoryFileSystem::Operation::kRead && path.ends_with(suffix);
      return fails ? absl::DataLossError(path + ": input/output error") : absl::OkStatus();
    });
  }
  void ExpectRepairedByRecheck() {
    scrubber().Recheck();
    EXPECT_GT(scrubber().report().repaired, 0u);
    store_.engine().Flush();
    EXPECT_FALSE(store_.fs().Exists(path_));
    ExpectIntactOnDisk();
    EXPECT_EQ(store_->HashKv(0)->hash, other_->HashKv(0)->hash);
  }

  std::string path_;
};

TEST_F(UnreadablePageTest, AReadGetsThePeersValueAndTheFileIsReplaced) {
  store_.disk().MakeUnreadable(path_, 0);
  EXPECT_EQ(store_.Read(OddKey(1)), other_.Read(OddKey(1)));
  ExpectRepairedByRecheck();
}

TEST_F(UnreadablePageTest, TheScrubberRepairsMoreValuesThanItCanListAndAnIndexBlock) {
  for (uint64_t page = 10; page < 30; ++page) store_.disk().MakeUnreadable(path_, page * 4096);
  store_.disk().MakeUnreadable(path_, kKeys * OddValue(0).size());
  Scrub();
  ExpectRepairedByRecheck();
}

TEST_F(UnreadablePageTest, TheFileIsKeptUntilAPeerHasEveryValue) {
  store_.disk().MakeUnreadable(path_, 0);
  store_.Read(OddKey(1));
  Corrupt(other_, OddValue(2), "rot");
  scrubber().Recheck();
  store_.engine().Flush();
  EXPECT_EQ(FilesEndingIn(store_.fs(), ".values").back(), path_);
  Corrupt(other_, "rot" + OddValue(2).substr(23), "   ", 0);
  ExpectRepairedByRecheck();
}

TEST_F(UnreadablePageTest, ACopyDropsNoValueWhoseRowIsUnreadable) {
  store_.disk().MakeUnreadable(path_, 0);
  store_.Read(OddKey(1));
  for (const std::string& table : FilesEndingIn(store_.fs(), ".ldb")) {
    const size_t at = store_.disk().Contents(table).find(OddKey(180));
    if (at != std::string::npos) store_.disk().Damage(table, at, "rot");
  }
  scrubber().Recheck();
  store_.engine().Flush();
  EXPECT_EQ(FilesEndingIn(store_.fs(), ".values").back(), path_);
  EXPECT_THAT(scrubber().report().unrepaired.rbegin()->first.table, HasSubstr(".ldb"));
}

TEST_F(UnreadablePageTest, ATemporaryErrorFailsAListAndLeavesNoTrace) {
  peer_->lies = true;
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  request.set_range_end("z");
  request.set_limit(1);
  request.set_revision(store_->revision() - kKeys - 100);
  const auto count = [&](TestStore& store) {
    CorruptionGuard guard;
    etcdserverpb::RangeResponse response;
    (*store->PrepareRange(request))(&response);
    return guard.status().ok() ? response.count() : -1;
  };
  for (const char* suffix : {".ldb", ".values"}) {
    request.set_count_only(suffix == std::string_view(".ldb"));
    FailReads(suffix);
    EXPECT_EQ(count(store_), -1);
    scrubber().Recheck();
    EXPECT_FALSE(scrubber().report().unrepaired.empty());
    store_.disk().SetFault(nullptr);
    EXPECT_EQ(count(store_), count(other_));
    scrubber().Recheck();
  }
  ExpectIntactOnDisk();
}

TEST_F(UnreadablePageTest, AReadReportsATableWhoseFooterOrSizeIsUnreadable) {
  LevelDbEnv env(&store_.fs());
  const std::string table = FilesEndingIn(store_.fs(), ".ldb").at(0);
  leveldb::RandomAccessFile* opened = nullptr;
  ASSERT_TRUE(env.NewRandomAccessFile(table, &opened).ok());
  const std::unique_ptr<leveldb::RandomAccessFile> file(opened);
  std::string footer(kTableFooterBytes, '\0');
  leveldb::Slice result;
  const uint64_t offset = store_.disk().Contents(table).size() - footer.size();
  FailReads(".ldb");
  EXPECT_TRUE(file->Read(offset, footer.size(), &result, footer.data()).IsCorruption());
  EXPECT_TRUE(env.repair().report().unrepaired.contains({.table = table}));
  env.repair().Remove({.table = table});
  EXPECT_TRUE(env.NewRandomAccessFile(table, &opened).IsCorruption());
  EXPECT_TRUE(env.repair().report().unrepaired.contains({.table = table}));
}

TEST(DamagedEngineTest, ItOutlivesRestartsUntilItsReplacementIsComplete) {
  MemoryFileSystem disk;
  LockedFileSystem fs(&disk);
  ASSERT_TRUE(NewLevelDbHome(&fs, "db", DrainedOptions())->Open().ok());
  ASSERT_TRUE(ReplaceFile(fs, "db/db-damaged", "1\n").ok());
  std::unique_ptr<EngineHome> home = NewLevelDbHome(&fs, "db", DrainedOptions());
  ASSERT_FALSE(home->Open().ok());
  ASSERT_TRUE(home->StartIncoming().ok());
  ASSERT_TRUE(home->Adopt().ok());
  home = NewLevelDbHome(&fs, "db", DrainedOptions());
  ASSERT_TRUE(home->Open().ok());
  EXPECT_THAT(*fs.List("db"), Contains("db-1"));
  ASSERT_TRUE(home->RemoveDamaged().ok());
  EXPECT_THAT(*fs.List("db"), ElementsAre("db-2", "db-current"));
}

class SalvageTest : public CorruptionTest {
 protected:
  // Returns the keys that the salvaged store lacks, or has otherwise than the intact one.
  std::vector<std::string> WrongKeys() {
    MemoryEngine rows;
    MemoryEngine sorter;
    MemoryEngine target;
    TableSalvage remains(&store_.fs(), "db", &rows);
    EXPECT_TRUE(remains.Load().ok());
    const auto report = [this](const std::string& line) { reported_.push_back(line); };
    EXPECT_TRUE(SalvageStore(remains, sorter, target, report).ok());
    EXPECT_EQ((*Store::Open(&target, {}, {}))->revision(), other_->revision());
    std::vector<std::string> wrong;
    for (int i = 0; i < 2 * kKeys; ++i) {
      const std::string key = i < kKeys ? LargeKey(i) : SmallKey(i - kKeys);
      if (target.Get(LatestKey(key)) != other_.engine().Get(LatestKey(key))) wrong.push_back(key);
    }
    return wrong;
  }

  std::vector<std::string> reported_;
};

TEST_F(SalvageTest, OnlyTheCorruptValueIsLost) {
  Corrupt(store_, LargeValue(150, 0), "rot");
  const std::string path = FilesEndingIn(store_.fs(), ".values").at(0);
  store_.disk().Damage(path, kKeys * kLargeValueBytes + 100, std::string(100, 'x'));  // its index
  EXPECT_THAT(WrongKeys(), ElementsAre(LargeKey(150)));
  EXPECT_THAT(reported_, IsEmpty());
}

TEST_F(SalvageTest, AnUnreadablePageLosesOnlyItsValue) {
  store_.disk().MakeUnreadable(FilesEndingIn(store_.fs(), ".values").at(0), 150 * kLargeValueBytes);
  store_.disk().MakeUnreadable(FilesEndingIn(store_.fs(), ".ldb").back(), 30'000);
  EXPECT_THAT(WrongKeys(), ElementsAre(LargeKey(150)));
}

TEST_F(SalvageTest, ATruncatedValueFileLosesOnlyItsEnd) {
  const auto file =
      store_.fs().Open(FilesEndingIn(store_.fs(), ".values").at(0), OpenMode::kMustExist);
  ASSERT_TRUE((*file)->Truncate(kKeys * kLargeValueBytes - 1).ok());
  EXPECT_THAT(WrongKeys(), ElementsAre(LargeKey(kKeys - 1)));
}

TEST_F(SalvageTest, TruncatedTablesLoseOnlyTheRowsThatWereCutOff) {
  const auto cut_tables = [this](uint64_t bytes) {
    for (const std::string& path : FilesEndingIn(store_.fs(), ".ldb")) {
      const auto file = store_.fs().Open(path, OpenMode::kMustExist);
      const uint64_t size = *(*file)->Size();
      ASSERT_TRUE(size < 20'000 || (*file)->Truncate(size - bytes).ok());
    }
  };
  cut_tables(100);
  EXPECT_THAT(WrongKeys(), IsEmpty());
  EXPECT_THAT(reported_, IsEmpty());
  cut_tables(8000);
  const std::vector<std::string> wrong = WrongKeys();
  EXPECT_THAT(wrong, Contains(SmallKey(kKeys - 1)));
  EXPECT_LT(wrong.size(), 100u);
  EXPECT_THAT(reported_, Contains(HasSubstr("range from")));
}

TEST_F(SalvageTest, TheHistoryReplacesLostRecordsAndNoOlderVersionReturns) {
  for (TestStore* store : {&store_, &other_}) {
    for (int key = 0; key < kKeys; ++key)
      ASSERT_TRUE(store->Put(SmallKey(key), SmallValue(-key)).ok());
    store->Delete(SmallKey(149));
    CompactAll(*store);
    store->Delete(SmallKey(151));
    store->Restart();
  }
  Corrupt(store_, SmallValue(-150), std::string(512, '\0'), 0, 1);
  EXPECT_THAT(WrongKeys(), IsEmpty());
  EXPECT_THAT(reported_, IsEmpty());
}

TEST_F(SalvageTest, KeysThatHaveLostBothCopiesAreInTheReportedRange) {
  Corrupt(store_, SmallValue(150), "rot");
  const std::vector<std::string> wrong = WrongKeys();
  ASSERT_THAT(wrong, Contains(SmallKey(150)));
  EXPECT_LT(wrong.size(), 40u);
  ASSERT_THAT(reported_, ElementsAre(HasSubstr("range from")));
  const std::string& line = reported_.front();
  EXPECT_LE(line.substr(line.find("small"), 9), wrong.front());
  EXPECT_GE(line.substr(line.rfind("small"), 9), wrong.back());
}

TEST_F(SalvageTest, AllKeysAreSavedWithoutAManifest) {
  store_.disk().Damage("db/CURRENT", 0, "?");
  EXPECT_THAT(WrongKeys(), IsEmpty());
  EXPECT_THAT(reported_, ElementsAre(HasSubstr("MANIFEST")));
}

}  // namespace
}  // namespace conclave::kv
