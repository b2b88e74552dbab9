#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/testing/large_values_fixture.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

// Returns false if `done` is still false after a minute.
bool Eventually(absl::FunctionRef<bool()> done) {
  for (int i = 0; i < 6000; ++i) {
    if (done()) return true;
    absl::SleepFor(absl::Milliseconds(10));  // tidy: allow(determinism) waits for real threads
  }
  return false;
}

absl::Status Await(Engine::PurgeResult result) {
  if (!Eventually([&] { return result().has_value(); })) return absl::DeadlineExceededError("");
  return *result();
}

// The parameter is the size of the secret, which decides between tables and value files.
class PurgeTest : public ::testing::TestWithParam<size_t> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(store_.Put("secret", secret_).ok());
    PutLargeValues(store_, 40, 0);
    store_.engine().Flush();
    ASSERT_TRUE(IsOnDisk());
  }
  void TearDown() override {
    store_.Crash();
    for (int key = 0; key < 40; ++key) {
      EXPECT_EQ(store_.Read(LargeKey(key)), LargeKey(key) + "=" + LargeValue(key, 0));
    }
  }
  void DeleteSecret() {
    store_.Delete("secret");
    CompactAll(store_);
  }
  bool IsOnDisk() {
    for (const std::string& path : FilesEndingIn(store_.fs(), "")) {
      if (ReadFile(store_.fs(), path).value_or("").find(secret_) != std::string::npos) return true;
    }
    return false;
  }
  absl::Status Purge() { return Await(store_.engine().Purge()); }
  void RestartWithFreeBytes(uint64_t bytes) {
    store_.RestartWith(LargeValueOptions(/*drained=*/true));
    store_.disk().SetFreeBytes(bytes);
    store_.RestartWith(LargeValueOptions(/*drained=*/false));
  }

  const std::string secret_ = std::string(GetParam(), '#');
  TestStore store_{EngineKind::kLevelDb, {}, LargeValueOptions(/*drained=*/false)};
};

TEST_P(PurgeTest, RemovesADeletedValueDurably) {
  ASSERT_EQ(Purge(), absl::OkStatus());
  EXPECT_TRUE(IsOnDisk());
  DeleteSecret();
  ASSERT_EQ(Purge(), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
  store_.Crash();
  EXPECT_FALSE(IsOnDisk());
}

TEST_P(PurgeTest, RemovesAValueThatWasOverwrittenBeforeARestart) {
  ASSERT_TRUE(store_.Put("secret", "rotated").ok());
  CompactAll(store_);
  store_.Restart();
  ASSERT_EQ(Purge(), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
  EXPECT_EQ(store_.Read("secret"), "secret=rotated");
}

TEST_P(PurgeTest, RemovesAValueThatAViewKeptInTheDeepestLevel) {
  std::unique_ptr<EngineView> view = store_.engine().NewView();
  DeleteSecret();
  store_.engine().Reclaim("", "z");
  Engine::PurgeResult result = store_.engine().Purge();
  EXPECT_TRUE(view->Get("psecret")->ends_with(secret_));
  EXPECT_EQ(result(), std::nullopt);
  view.reset();
  ASSERT_EQ(Await(std::move(result)), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
}

TEST_P(PurgeTest, WaitsForAnIteratorThatHoldsReplacedFiles) {
  std::unique_ptr<Iterator> it = store_.engine().NewIterator();
  DeleteSecret();
  Engine::PurgeResult result = store_.engine().Purge();
  int polls = 0;
  Eventually([&] { return result().has_value() || ++polls == 20; });
  EXPECT_EQ(result(), std::nullopt);
  it.reset();
  ASSERT_EQ(Await(std::move(result)), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
}

TEST_P(PurgeTest, RunsConcurrentlyWithWritesAndCompactions) {
  DeleteSecret();
  Engine::PurgeResult result = store_.engine().Purge();
  ASSERT_TRUE(Eventually([&] {
    PutLargeValues(store_, 40, 0, 3);
    CompactAll(store_);
    return result().has_value();
  }));
  EXPECT_EQ(result(), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
}

TEST_P(PurgeTest, RewritesNothingWithoutANewCompaction) {
  DeleteSecret();
  ASSERT_EQ(Purge(), absl::OkStatus());
  const std::vector<std::string> tables = FilesEndingIn(store_.fs(), ".ldb");
  ASSERT_TRUE(store_.Put("other", "value").ok());
  ASSERT_EQ(Purge(), absl::OkStatus());
  EXPECT_EQ(FilesEndingIn(store_.fs(), ".ldb"), tables);
}

TEST_P(PurgeTest, FailsOnANearlyFullDiskAndLeavesTheStoreWritable) {
  RestartWithFreeBytes(1 << 20);
  DeleteSecret();
  EXPECT_TRUE(absl::IsResourceExhausted(Purge()));
  ASSERT_TRUE(store_.Put("other", "value").ok());
  RestartWithFreeBytes(8 << 20);
  ASSERT_EQ(Purge(), absl::OkStatus());
  EXPECT_FALSE(IsOnDisk());
}

TEST_P(PurgeTest, EndsWhenTheEngineCloses) {
  DeleteSecret();
  Engine::PurgeResult result = store_.engine().Purge();
  store_.Crash();
  ASSERT_NE(result(), std::nullopt);
  EXPECT_TRUE(result()->ok() ? !IsOnDisk() : absl::IsAborted(*result())) << *result();
}

INSTANTIATE_TEST_SUITE_P(Sizes, PurgeTest, ::testing::Values(100, 2000));

class SweepTest : public ::testing::Test {
 protected:
  // Writes rows, then deletes all but every `kept`-th.
  void Age(int rows, int kept) {
    WriteBatch puts;
    WriteBatch deletes;
    for (int i = 1; i <= rows; ++i) {
      const std::string key = fmt::format("k{:07}", i);
      puts.Put(key, "value");
      if (i % kept != 0) deletes.Delete(key);
    }
    for (const WriteBatch* batch : {&puts, &deletes}) {
      store_.engine().Write(*batch);
      store_.engine().Flush();
    }
  }
  uint64_t StepsOfScan() {
    const uint64_t start = engine_steps;
    const std::unique_ptr<Iterator> it = store_.engine().NewIterator();
    for (it->Seek("k"); it->Valid();) it->Next();
    return engine_steps - start;
  }

  TestStore store_{EngineKind::kLevelDb, {}, StoreEngineOptions()};
};

TEST_F(SweepTest, ALargeDeleteLeavesNoTombstonesForTheNextRun) {
  Age(120'000, 120'000);
  ASSERT_TRUE(Eventually([&] { return BytesEndingIn(store_.fs(), ".ldb") < 10'000; }));
  store_.Restart();
  EXPECT_LT(StepsOfScan(), 200);
}

TEST_F(SweepTest, ScansCauseTheRemovalOfScatteredTombstones) {
  Age(90'000, 30);
  EXPECT_GT(StepsOfScan(), 90'000);
  EXPECT_TRUE(Eventually([&] { return StepsOfScan() < 5 * 3000; }));
}

}  // namespace
}  // namespace conclave::kv
