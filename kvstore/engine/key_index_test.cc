// Lookups through the index of keys, in an engine that flushes, compacts, crashes and is damaged.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "base/random.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/engine/leveldb_engine.h"

namespace conclave::kv {
namespace {

class KeyIndexTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kKeys = 3000;

  KeyIndexTest() {
    options_.history_from = "r";
    options_.write_buffer_bytes = 64 << 10;
    options_.drained = true;
    Crash();
  }

  static std::string Key(uint64_t number) { return fmt::format("p{:05}", number); }

  void Crash() {
    engine_.reset();
    disk_.CrashAndLose();
    engine_ = *OpenLevelDbEngine(&fs_, "db", options_);
  }

  // Puts and deletes even keys, so that the odd ones are absent.
  void ChangeAndFlush(int changes) {
    WriteBatch batch;
    for (int i = 0; i < changes; ++i) {
      const std::string key = Key(2 * random_.Below(kKeys / 2));
      if (random_.OneIn(4)) {
        batch.Delete(key);
        model_.erase(key);
      } else {
        batch.Put(key, model_[key] = std::to_string(random_.Next()).append(100, '.'));
      }
    }
    engine_->Write(batch);
    engine_->Flush();
  }

  int WrongLookups() const {
    int wrong = 0;
    for (uint64_t number = 0; number < kKeys; ++number) {
      const auto row = model_.find(Key(number));
      const auto expected = row == model_.end() ? std::nullopt : std::optional(row->second);
      wrong += engine_->Get(Key(number)) != expected ? 1 : 0;
    }
    return wrong;
  }

  uint64_t StepsOfAbsentKeys() const {
    const uint64_t before = engine_steps;
    for (uint64_t number = 1; number < kKeys; number += 2) EXPECT_FALSE(engine_->Get(Key(number)));
    return engine_steps - before;
  }

  Random random_{1};
  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  LevelDbOptions options_;
  std::unique_ptr<Engine> engine_;
  std::map<std::string, std::string> model_;
};

TEST_F(KeyIndexTest, AgreesWithAMapAcrossFlushesCompactionsAndCrashes) {
  for (int round = 0; round < 30; ++round) {
    ChangeAndFlush(random_.OneIn(3) ? 3 : 600);
    if (random_.OneIn(4)) Crash();
    ASSERT_EQ(WrongLookups(), 0) << "round " << round;
  }
}

TEST_F(KeyIndexTest, AnAbsentKeyCostsNoSearchOfATable) {
  for (int round = 0; round < 7; ++round) ChangeAndFlush(600);
  EXPECT_LT(StepsOfAbsentKeys(), kKeys / 10);
}

TEST_F(KeyIndexTest, TablesOfAnEarlierRunAreIndexedOnlyOnceLookupsPayForIt) {
  ChangeAndFlush(6000);
  std::map<std::string, int> reads;
  disk_.SetFault([&](MemoryFileSystem::Operation operation, const std::string& path) {
    if (operation == MemoryFileSystem::Operation::kRead && path.ends_with(".ldb")) ++reads[path];
    return absl::OkStatus();
  });
  Crash();
  // The disk counts a query of a file's size as a read, and opening makes one for each table.
  ASSERT_FALSE(reads.empty());
  for (const auto& [path, count] : reads) EXPECT_EQ(count, 1) << path;
  disk_.SetFault(nullptr);
  const uint64_t before = engine_steps;
  EXPECT_FALSE(engine_->Get(Key(1001)));
  EXPECT_GT(engine_steps, before);
  StepsOfAbsentKeys();
  EXPECT_LT(StepsOfAbsentKeys(), kKeys / 10);
}

TEST_F(KeyIndexTest, ATableThatCouldNotBeIndexedIsLeftToLevelDb) {
  ChangeAndFlush(600);
  ChangeAndFlush(600);
  Crash();
  // LevelDB has read each table by the time that it is indexed, so only the index fails to open it.
  std::map<std::string, int> opened;
  disk_.SetFault([&](MemoryFileSystem::Operation operation, const std::string& path) {
    const bool fails = operation == MemoryFileSystem::Operation::kOpen && ++opened[path] > 1;
    return fails ? absl::UnavailableError("too many open files") : absl::OkStatus();
  });
  EXPECT_FALSE(engine_->Get(Key(1001)));
  EXPECT_EQ(WrongLookups(), 0);
  EXPECT_GT(StepsOfAbsentKeys(), kKeys);
  disk_.SetFault(nullptr);
}

TEST_F(KeyIndexTest, ABlockOnTheDiskIsAMissAndNotAnAbsentKey) {
  ChangeAndFlush(600);
  disk_.SetCold(true);
  {
    const CachedOnly cached_only;
    EXPECT_FALSE(engine_->Get(model_.begin()->first));
    EXPECT_TRUE(cached_only.missed());
  }
  EXPECT_EQ(WrongLookups(), 0);
}

TEST_F(KeyIndexTest, MoreTablesThanItMayOpenAreLeftToLevelDb) {
  options_.open_files_max = 4;
  Crash();
  for (int round = 0; round < 12; ++round) {
    ChangeAndFlush(600);
    ASSERT_EQ(WrongLookups(), 0) << "round " << round;
  }
}

}  // namespace
}  // namespace conclave::kv
