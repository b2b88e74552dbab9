// Injects each kind of storage error at each step of both stores, and at each call that the agent,
// a verification and a restore make.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <set>
#include <tuple>

#include "base/test_scale.h"
#include "server/backup/agent/recorder.h"
#include "server/backup/agent/restore_point.h"
#include "server/backup/agent/snapshotter.h"
#include "server/backup/agent/test_cluster.h"
#include "server/backup/agent/test_storage.h"
#include "server/backup/agent/verify.h"

namespace conclave::backup {
namespace {

absl::StatusOr<std::multiset<std::string>> ListedKeys(ObjectStore& store) {
  std::multiset<std::string> keys;
  const absl::Status status =
      store.List([&](std::string_view key, uint64_t) { keys.emplace(key); });
  if (!status.ok()) return status;
  return keys;
}

class StorageFaultTest : public ::testing::TestWithParam<std::tuple<Backend, StorageFault>> {
 protected:
  static constexpr int64_t kLastRevision = 4;

  // Checks the error of an operation on an intact archive.
  void ExpectStorageError(const absl::Status& status) const {
    EXPECT_FALSE(absl::IsNotFound(status) || absl::IsDataLoss(status)) << status;
    EXPECT_EQ(absl::IsResourceExhausted(status), fault_ == StorageFault::kFull) << status;
  }

  // Runs `operation` on three objects, with the fault at each step in turn: once, and from that
  // step on. After a success, and after a repetition without the fault, the keys must be `after`.
  void AtEachStep(const std::function<absl::Status(ObjectStore&)>& operation,
                  const std::multiset<std::string>& after) {
    for (const bool lasts : {true, false}) {
      // A single "not found" in a folder that is present is a true answer.
      if (!lasts && fault_ == StorageFault::kUnmounted && backend_ == Backend::kFolder) return;
      bool reached = true;
      for (int step = 1; reached && !HasFailure(); ++step) {
        SCOPED_TRACE(fmt::format("step {}, lasting: {}", step, lasts));
        FaultyStorage store(backend_, fault_);
        for (const std::string& key : keys_) ASSERT_TRUE(store.Put(key, key).ok());
        store.steps = 0;
        store.fails = [&] { return lasts ? store.steps >= step : store.steps == step; };
        const absl::Status status = operation(store);
        reached = store.steps >= step;
        store.fails = [] { return false; };
        if (lasts && store.injected > 0) {
          EXPECT_FALSE(status.ok());
        }
        if (!status.ok()) {
          ExpectStorageError(status);
          EXPECT_TRUE(lasts || !is_temporary_) << status;
          ASSERT_EQ(operation(store), absl::OkStatus());
        }
        EXPECT_EQ(*ListedKeys(store), after);
        for (const std::string& key : after) EXPECT_EQ(store.Get(key).value_or(""), key);
      }
    }
  }

  // Runs an agent that is restarted once, saves two snapshots and prunes the first.
  void RunTwoAgents(ObjectStore& store) {
    ModelCluster cluster;
    std::mt19937_64 random(1);
    for (const bool is_first : {true, false}) {
      Agent agent;
      agent.options = {.interval_ms = 5'000, .snapshot_every_ms = 18'000, .keep_ms = 1'000};
      agent.now_ms = [this] { return now_ms_; };
      agent.random = [&random] { return random(); };
      agent.log = [](const std::string&) {};
      ModelSource source(cluster);
      Recorder recorder(agent, source, store);
      Snapshotter snapshotter(agent, source, store, workspace_);
      for (int step = 0; step < (is_first ? 40 : 130); ++step, now_ms_ += 200) {
        if (step % 100 == 15) cluster.Write({{fmt::format("k{}", cluster.revision()), "v"}});
        recorder.Step().IgnoreError();
        snapshotter.Step().IgnoreError();
      }
      recorder.Finish().IgnoreError();
      now_ms_ += 1'000;
      recorder.Finish().IgnoreError();
      EXPECT_EQ(agent.status().verification_failures, 0U);
    }
  }

  // Each success must be complete. Returns the first error.
  absl::Status VerifyAndRestore(ObjectStore& store) {
    const absl::StatusOr<std::vector<Timeline>> timelines = ListTimelines(store);
    if (!timelines.ok()) return timelines.status();
    EXPECT_EQ(timelines->size(), 1U);
    const Timeline& timeline = timelines->at(0);
    const absl::StatusOr<Verification> result = VerifyTimeline(store, timeline, workspace_);
    if (!result.ok()) return result.status();
    EXPECT_THAT(result->problems, ::testing::IsEmpty());
    const auto point = FindRestorePoint(store, timeline, {.time_ms = timeline.LastTime()});
    if (!point.ok()) return point.status();
    const auto replay = Replay::Open(store, timeline, workspace_, point->snapshot);
    if (!replay.ok()) return replay.status();
    if (absl::Status s = (*replay)->Advance(point->revision); !s.ok()) return s;
    const auto discard = [](std::string_view) { return absl::OkStatus(); };
    EXPECT_EQ((*replay)->Write(kLastRevision, discard)->keys, uint64_t{kLastRevision - 1});
    return absl::OkStatus();
  }

  const Backend backend_ = std::get<0>(GetParam());
  const StorageFault fault_ = std::get<1>(GetParam());
  const bool is_temporary_ =
      fault_ == StorageFault::kThrottled || fault_ == StorageFault::kAnswerLost;
  const std::multiset<std::string> keys_ = {"timeline-1/a/1", "timeline-1/a/2", "timeline-1/b/3"};
  const std::unique_ptr<ScratchFolder> folder_ = *ScratchFolder::Create(::testing::TempDir());
  const Workspace workspace_{folder_->PathOf("."), [](auto...) { return absl::OkStatus(); }};
  int64_t now_ms_ = 1'000'000'000'000;
};

TEST_P(StorageFaultTest, AFailedWriteIsNeverDone) {
  std::multiset<std::string> after = keys_;
  const std::string key = *after.insert("timeline-2/c/4");
  AtEachStep([&](ObjectStore& store) { return store.Put(key, key); }, after);
  AtEachStep([&](ObjectStore& store) { return store.Remove(*keys_.begin()); },
             std::multiset<std::string>(std::next(keys_.begin()), keys_.end()));
}

TEST_P(StorageFaultTest, AFailedReadIsNeverAbsent) {
  const auto get = [this](ObjectStore& store) {
    const absl::StatusOr<std::string> bytes = store.Get(*keys_.begin());
    EXPECT_EQ(bytes.value_or(*keys_.begin()), *keys_.begin());
    return bytes.status();
  };
  const auto list = [this](ObjectStore& store) {
    const auto keys = ListedKeys(store);
    EXPECT_EQ(keys.value_or(keys_), keys_);
    return keys.status();
  };
  AtEachStep(get, keys_);
  AtEachStep(list, keys_);
}

TEST_P(StorageFaultTest, TheAgentRecoversFromAnOutageAtEachCall) {
  // By default the six kinds of fault take turns. At scale 6, each of them hits every call.
  const int stride = std::max(1, 6 / Scaled(1));
  int call = 1 + static_cast<int>(fault_) % stride;
  for (bool reached = true; reached && !HasFailure(); call += stride) {
    SCOPED_TRACE(fmt::format("call {}", call));
    FaultyStorage store(backend_, fault_);
    int64_t until_ms = 0;
    store.fails = [&] {
      if (store.calls == call) until_ms = now_ms_ + 400;
      return now_ms_ < until_ms;
    };
    RunTwoAgents(store);
    reached = store.calls >= call;
    store.fails = [] { return false; };
    EXPECT_EQ(VerifyAndRestore(store), absl::OkStatus());
    const Timeline timeline = ListTimelines(store)->at(0);
    ASSERT_EQ(timeline.snapshots.size(), 1U);
    EXPECT_EQ(timeline.snapshots[0].last, kLastRevision - 1);
    EXPECT_EQ(timeline.verified.size(), 1U);
    // Only the snapshot's part and the marker remain. The part of a manifest without a response
    // precedes the next snapshot, and is pruned.
    EXPECT_EQ(timeline.others.size(), 2U);
  }
  EXPECT_GT(call, 40);
}

TEST_P(StorageFaultTest, ARestoreReportsOrWaitsOutAnErrorAtEachCall) {
  FaultyStorage store(backend_, fault_, std::chrono::minutes(is_temporary_ ? 10 : 0));
  RunTwoAgents(store);
  store.calls = 0;
  ASSERT_EQ(VerifyAndRestore(store), absl::OkStatus());
  for (int call = store.calls; call > 0; --call) {
    SCOPED_TRACE(fmt::format("call {}", call));
    store.calls = store.injected = 0;
    store.fails = [&] { return store.calls == call && store.injected < 100; };
    const absl::Status status = VerifyAndRestore(store);
    EXPECT_EQ(status.ok(), is_temporary_ || fault_ == StorageFault::kFull) << status;
    if (!status.ok()) ExpectStorageError(status);
  }
}

std::string FaultCaseName(const ::testing::TestParamInfo<StorageFaultTest::ParamType>& test) {
  constexpr const char* kNames[] = {"Denied",    "Full",       "Unmounted",
                                    "Throttled", "AnswerLost", "Broken"};
  return fmt::format("{}{}", std::get<0>(test.param) == Backend::kS3 ? "S3" : "Folder",
                     kNames[static_cast<int>(std::get<1>(test.param))]);
}

INSTANTIATE_TEST_SUITE_P(
    All, StorageFaultTest,
    ::testing::Combine(::testing::Values(Backend::kFolder, Backend::kS3),
                       ::testing::Values(StorageFault::kDenied, StorageFault::kFull,
                                         StorageFault::kUnmounted, StorageFault::kThrottled,
                                         StorageFault::kAnswerLost, StorageFault::kBroken)),
    FaultCaseName);

TEST(StorageTest, AWriteOnceBucketStillRejectsOtherBytes) {
  FaultyStorage store(Backend::kS3, StorageFault::kDenied);
  ASSERT_TRUE(store.Put("timeline-1/a/1", "first").ok());
  EXPECT_TRUE(store.Put("timeline-1/a/1", "first").ok());
  EXPECT_FALSE(store.Put("timeline-1/a/1", "other").ok());
}

TEST(StorageTest, AFullFolderKeepsNoTemporaryFile) {
  FaultyStorage store(Backend::kFolder, StorageFault::kFull);
  store.fails = [] { return true; };
  EXPECT_FALSE(store.Put("timeline-1/a/1", "bytes").ok());
  EXPECT_THAT(*ListedKeys(store), ::testing::IsEmpty());
}

TEST(StorageTest, AFileWithLastingIoErrorsIsCorrupt) {
  FaultyStorage store(Backend::kFolder, StorageFault::kBroken, std::chrono::minutes(10));
  ASSERT_TRUE(store.Put("timeline-1/a/1", "bytes").ok());
  store.fails = [] { return true; };
  EXPECT_TRUE(absl::IsDataLoss(store.Get("timeline-1/a/1").status()));
  EXPECT_TRUE(absl::IsUnavailable(ListedKeys(store).status()));
}

}  // namespace
}  // namespace conclave::backup
