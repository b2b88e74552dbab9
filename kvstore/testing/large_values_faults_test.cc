// Value files under crashes, corruption and a full disk, and the mutants that these tests find.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "base/check.h"
#include "base/crash_images.h"
#include "base/with_seeded_bug.h"
#include "kvstore/engine/scrubber.h"
#include "kvstore/testing/large_values_fixture.h"

namespace conclave::kv {
namespace {

using Operation = MemoryFileSystem::Operation;
using ::testing::HasSubstr;

struct EngineEnded {
  std::string what;
};

class LargeValueFaultsTest : public ::testing::Test {
 protected:
  LargeValueFaultsTest() {
    SetSimulatedEnd([](bool, std::string_view what) {
      throw EngineEnded{std::string(what)};  // tidy: allow(exceptions) as check.h asks for
    });
  }
  ~LargeValueFaultsTest() override { SetSimulatedEnd(nullptr); }
};

// Returns the words with which `work` ends the process, or nothing.
std::string EndOf(absl::FunctionRef<void()> work) {
  try {  // tidy: allow(exceptions) as check.h asks for
    work();
  } catch (const EngineEnded& ended) {  // tidy: allow(exceptions) as check.h asks for
    return ended.what;
  }
  return {};
}

// Overwrites, deletes and compacts, and before each change of the disk opens the images that a
// crash could leave. The store begins with large values in its tables, as after an upgrade.
class CrashImageRun {
 public:
  // Returns the first problem, or nothing.
  std::string Run() {
    LevelDbOptions earlier = LargeValueOptions();
    earlier.values = {};
    TestStore store(EngineKind::kLevelDb, {}, earlier);
    PutLargeValues(store, kKeys, 0);
    PutLargeValues(model_, kKeys, 0);
    Record();
    store.RestartWith(LargeValueOptions());
    durable_ = store->applied_index();
    store.disk().SetFault([&](Operation operation, const std::string&) {
      if (MemoryFileSystem::Mutates(operation) && problem_.empty()) {
        ForEachCrashImage(store.disk(), 2, random_,
                          [this](MemoryFileSystem& image) { Check(image); });
      }
      return absl::OkStatus();
    });
    const std::string ended = EndOf([&] {
      for (int round = 1; round <= 10; ++round) Round(store, round);
    });
    store.disk().SetFault(nullptr);
    return problem_ + ended;
  }

  int images() const { return images_; }

 private:
  static constexpr int kKeys = 12;

  void Round(TestStore& store, int round) {
    const auto both = [&](absl::FunctionRef<void(TestStore&)> change) {
      change(model_);
      Record();
      change(store);
    };
    for (int i = 0; i < kKeys; ++i) {
      const auto key = static_cast<int>(random_.Below(kKeys));
      both([&](TestStore& s) { ASSERT_TRUE(s.Put(LargeKey(key), LargeValue(key, round)).ok()); });
    }
    both([&](TestStore& s) { s.Delete(LargeKey(round)); });
    both([&](TestStore& s) { ASSERT_TRUE(s.Compact(s->revision()).ok()); });
    store.CompactFully();
    store.engine().Flush();
    durable_ = store->applied_index();
  }

  void Record() { hashes_[model_->applied_index()] = model_->HashKv(0)->hash; }

  void Check(MemoryFileSystem& image) {
    if (!problem_.empty()) return;
    ++images_;
    std::string found;
    const std::string ended = EndOf([&] { found = ProblemOf(image); });
    problem_ = found + ended;
  }

  std::string ProblemOf(MemoryFileSystem& image) const {
    LockedFileSystem fs(&image);
    const auto engine = OpenLevelDbEngine(&fs, "db", LargeValueOptions());
    if (!engine.ok()) return engine.status().ToString();
    const auto store = Store::Open(engine->get(), {}, {});
    if (!store.ok()) return store.status().ToString();
    const uint64_t index = (*store)->applied_index();
    if (index < durable_) return "a flushed entry is lost";
    if (BytesEndingIn(fs, ".values") > (*engine)->SizeBytes()) return "a leftover file was kept";
    return (*store)->HashKv(0)->hash == hashes_.at(index) ? "" : "the history differs";
  }

  Random random_{1};
  TestStore model_;
  std::map<uint64_t, uint32_t> hashes_;  // by applied index
  uint64_t durable_ = 0;
  int images_ = 0;
  std::string problem_;
};

TEST_F(LargeValueFaultsTest, EveryCrashImageHasAllValuesOfItsState) {
  CrashImageRun run;
  EXPECT_EQ(run.Run(), "");
  EXPECT_GT(run.images(), 500);
}

TEST_F(LargeValueFaultsTest, CrashImagesFindAValueFileThatIsNotSynced) {
  const WithSeededBug bug(SeededBug::kValueFileNotSynced);
  EXPECT_THAT(CrashImageRun().Run(), HasSubstr(".values"));
}

TEST_F(LargeValueFaultsTest, CrashImagesFindAValueFileThatIsRemovedEarly) {
  const WithSeededBug bug(SeededBug::kValueFileRemovedEarly);
  EXPECT_THAT(CrashImageRun().Run(), HasSubstr(".values is missing"));
}

TEST_F(LargeValueFaultsTest, CrashImagesFindADanglingPointer) {
  const WithSeededBug bug(SeededBug::kLiveValueNotCopied);
  EXPECT_THAT(CrashImageRun().Run(), HasSubstr("no value file has the value of revision"));
}

TEST_F(LargeValueFaultsTest, EveryCorruptPartOfAFileIsReportedAsDamage) {
  constexpr uint64_t kValues = 3 * kLargeValueBytes;
  const std::map<uint64_t, std::string> parts = {{kValues - 1, "in the value of revision 4.0"},
                                                 {kValues + 20, "in the index"},
                                                 {kValues + 3 * 16 + 4, "in the index"},
                                                 {0, "is truncated"}};
  for (const auto& [offset, words] : parts) {
    bool damaged = false;
    LevelDbOptions options = LargeValueOptions();
    options.damaged = [&damaged] { damaged = true; };
    TestStore store(EngineKind::kLevelDb, {}, options);
    PutLargeValues(store, 3, 0);
    store.Restart();
    const std::string path = FilesEndingIn(store.fs(), ".values").at(0);
    if (offset > 0) {
      store.disk().FlipBits(path, offset, 1);
    } else {
      ASSERT_TRUE((*store.fs().Open(path, OpenMode::kMustExist))->Truncate(kValues).ok());
    }
    EXPECT_THAT(EndOf([&] { store.Read("key", "kez"); }), HasSubstr(words));
    EXPECT_TRUE(damaged) << words;
  }
}

TEST_F(LargeValueFaultsTest, TheCollectorDoesNotCopyACorruptValue) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, 3, 0);
  store.Restart();
  store.disk().FlipBits(FilesEndingIn(store.fs(), ".values").at(0), 100, 1);
  store.Delete(LargeKey(1), "kez");
  CompactAll(store);
  const std::vector<std::string> files = FilesEndingIn(store.fs(), ".values");
  store.engine().Flush();
  EXPECT_EQ(FilesEndingIn(store.fs(), ".values"), files);
  EXPECT_THAT(EndOf([&] { store.Read(LargeKey(0)); }), HasSubstr("checksum mismatch"));
  store.Delete(LargeKey(0));
  CompactAll(store);
  store.engine().scrubber()->Recheck();  // finds that the lost value is dead
  for (int flush = 0; flush < 2; ++flush) store.engine().Flush();
  EXPECT_EQ(BytesEndingIn(store.fs(), ".values"), 0u);
}

TEST_F(LargeValueFaultsTest, AMissingFileIsFoundWhenTheEngineOpens) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, 3, 0);
  store.Restart();
  const std::unique_ptr<MemoryFileSystem> copy = store.disk().Copy();
  LockedFileSystem fs(copy.get());
  ASSERT_TRUE(fs.Remove(FilesEndingIn(fs, ".values").at(0)).ok());
  EXPECT_TRUE(absl::IsDataLoss(OpenLevelDbEngine(&fs, "db", LargeValueOptions()).status()));
}

absl::Status NoSpaceForValues(Operation operation, const std::string& path) {
  const bool refused = operation == Operation::kWrite && path.ends_with(".values");
  return refused ? absl::ResourceExhaustedError("no space left on device") : absl::OkStatus();
}

TEST_F(LargeValueFaultsTest, TheCollectorRetriesAfterAFullDisk) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, 10, 0);
  store.Restart();
  const std::vector<std::string> files = FilesEndingIn(store.fs(), ".values");
  store.disk().SetFault(NoSpaceForValues);
  store.Delete(LargeKey(1), "kez");
  CompactAll(store);
  store.engine().Flush();
  EXPECT_TRUE(store.engine().CheckSpace().ok());
  EXPECT_EQ(FilesEndingIn(store.fs(), ".values"), files);
  store.disk().SetFault(nullptr);
  for (int flush = 0; flush < 2; ++flush) {
    ASSERT_TRUE(store.Put("small", "value").ok());
    store.engine().Flush();
  }
  EXPECT_LT(BytesEndingIn(store.fs(), ".values"), 2 * kLargeValueBytes);
  EXPECT_EQ(store.Read("key", "kez"), LargeKey(0) + "=" + LargeValue(0, 0));
}

TEST_F(LargeValueFaultsTest, TheCollectorLeavesSpaceForTheFlushThatFreesFiles) {
  TestStore store(EngineKind::kLevelDb, {}, LargeValueOptions());
  PutLargeValues(store, 100, 0);
  store.Restart();
  const size_t files = FilesEndingIn(store.fs(), ".values").size();
  for (int key = 0; key < 100; key += 2) store.Delete(LargeKey(key));
  CompactAll(store);
  store.disk().SetFreeBytes(kLargeValueBytes);
  store.engine().Flush();
  EXPECT_EQ(FilesEndingIn(store.fs(), ".values").size(), files);
  store.disk().SetFreeBytes(25 * kLargeValueBytes);
  ASSERT_TRUE(store.Put("small", "value").ok());
  store.engine().Flush();
  EXPECT_EQ(FilesEndingIn(store.fs(), ".values").size(), files + 1) << "one copy at a time";
  for (size_t flush = 0; flush < files; ++flush) store.engine().Flush();
  EXPECT_LE(BytesEndingIn(store.fs(), ".values"), 50 * kLargeValueBytes * 172 / 100);
}

TEST_F(LargeValueFaultsTest, AnEngineThatMayNotWaitReportsAFullDisk) {
  LevelDbOptions options = LargeValueOptions();
  options.waits_for_space = false;
  TestStore store(EngineKind::kLevelDb, {}, options);
  store.disk().SetFault(NoSpaceForValues);
  PutLargeValues(store, 3, 0);
  store.engine().Flush();
  EXPECT_TRUE(absl::IsResourceExhausted(store.engine().CheckSpace()));
}

}  // namespace
}  // namespace conclave::kv
