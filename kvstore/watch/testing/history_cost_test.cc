// Watches and pages that read the history of a real store: their results, and their cost in engine
// steps.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "gtest/gtest.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/mvcc/history_view.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

struct CountingSink : WatchSink {
  bool Writable() const override { return true; }
  void Send(WatchMessage message) override {
    events += static_cast<int>(message.event_count);
    responses += message.event_count > 0 && message.bytes_after == 0;
    largest = std::max(largest, message.encoded_events.size());
  }

  int events = 0;
  int responses = 0;
  size_t largest = 0;
};

template <typename Function>
uint64_t StepsOf(Function function) {
  const uint64_t before = engine_steps;
  function();
  return engine_steps - before;
}

std::string NumberedKey(std::string_view prefix, int i) {
  return fmt::format("{}{:06}", prefix, i);
}

etcdserverpb::RangeRequest PageRequest(const std::string& key, const std::string& end,
                                       int64_t revision, int64_t limit) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  request.set_revision(revision);
  request.set_limit(limit);
  return request;
}

// Background merges would change the number of steps from run to run.
LevelDbOptions DrainedOptions() {
  LevelDbOptions options = StoreEngineOptions();
  options.drained = true;
  return options;
}

class HistoryCostTest : public testing::Test {
 protected:
  static constexpr int kKeys = 20'000;

  // Puts the keys, ten to a revision, and flushes them.
  void Load(std::string_view prefix, int keys) {
    for (int first = 0; first < keys; first += 10) {
      etcdserverpb::TxnRequest txn;
      for (int i = first; i < first + 10; ++i) {
        *txn.add_success()->mutable_request_put() =
            TestStore::PutRequest(NumberedKey(prefix, i), "value");
      }
      ASSERT_TRUE(store_.Run(CommandKind::kTxn, txn).status.ok());
    }
    store_.engine().Flush();
  }
  uint64_t StepsOfOneScan() {
    return StepsOf([&] {
      NewHistoryView(store_.engine())->Scan({}, [](const EventView&, HistoryView::Load) {
        return true;
      });
    });
  }
  void Watch(const WatchCreate& create) {
    if (stream_ == nullptr) stream_ = store_->watches().NewStream(&sink_);
    stream_->Create(create);
  }
  void Step() {
    now_ += std::chrono::microseconds(100);
    const uint64_t steps = StepsOf([&] { store_->watches().Run(now_); });
    total_ += steps;
    longest_ = std::max(longest_, steps);
  }
  void CatchUp() {
    while (store_->watches().NextRun() != kNever) Step();
  }
  // Reads a page as a reader thread does, and returns its count.
  int64_t ReadPage(int first, int64_t revision) {
    const auto view =
        *store_->ViewRange(PageRequest(NumberedKey("k/", first), "k0", revision, 100), {}, false);
    return view->Read(view->start(), {.keys_max = 1000, .bytes_max = 1 << 20}).count;
  }

  TestStore store_{EngineKind::kLevelDb, {.watch = {.step_work_max = 1000}}, DrainedOptions()};
  CountingSink sink_;
  std::unique_ptr<WatchStream> stream_;
  Instant now_;
  uint64_t total_ = 0;    // engine steps of the hub
  uint64_t longest_ = 0;  // of one Run
};

TEST_F(HistoryCostTest, KeysThatWereWrittenTogetherNeedNoLookupForEachVersion) {
  constexpr int kPage = 1000;
  Load("k/", kPage);
  const int64_t revision = store_->revision();
  const std::string expected = store_.Read("k/", "k0");
  for (int i = 0; i < 3; ++i) Load("k/", kPage);
  const uint64_t lookup = StepsOf([&] { store_.engine().Get(HistoryKey({revision, 0})); });
  EXPECT_LT(StepsOf([&] { EXPECT_EQ(store_.Read("k/", "k0", revision), expected); }),
            kPage * lookup);
}

TEST_F(HistoryCostTest, WatchersOfQuietKeysAndPrefixesScanNoHistory) {
  Load("k/", kKeys);
  Load("quiet/", 300);
  for (int i = 0; i < 300; ++i) {
    const std::string key = NumberedKey("quiet/", i);
    Watch({.key = key, .range_end = i % 2 == 0 ? "" : key + "z", .start_revision = 1 + i});
    CatchUp();
  }
  EXPECT_EQ(sink_.events, 300);
  EXPECT_LT(total_ / 300, StepsOfOneScan() / 50);
}

TEST_F(HistoryCostTest, WatchersOfAWidePrefixShareScansWhileTheyArrive) {
  constexpr int kWatchers = 3000;
  Load("wide/", 3000);
  const int64_t loaded = store_->revision();
  for (int i = 0; i < 3; ++i) Load("k/", kKeys);
  Load("wide/z", 10);
  Random random(1);
  for (int i = 0; i < kWatchers; ++i) {
    const int64_t start = loaded + 1 + static_cast<int64_t>(random.Below(6000));
    Watch({.key = "wide/", .range_end = "wide0", .start_revision = start});
    Step();
  }
  CatchUp();
  EXPECT_EQ(sink_.events, 10 * kWatchers);
  EXPECT_LT(total_ / kWatchers, StepsOfOneScan() / 100);
}

TEST_F(HistoryCostTest, LargeDeleteIsReadInSmallStepsAndOnceForEqualWatchers) {
  Load("k/", kKeys);
  store_.Delete("k/", "k0");
  store_.engine().Flush();
  const WatchCreate all = {
      .key = "k/", .range_end = "k0", .start_revision = store_->revision(), .prev_kv = true};
  Watch(all);
  CatchUp();
  const uint64_t of_one = std::exchange(total_, 0);
  for (int i = 0; i < 20; ++i) Watch(all);
  CatchUp();
  EXPECT_EQ(sink_.events, 21 * kKeys);
  EXPECT_EQ(sink_.responses, 21);
  EXPECT_LT(sink_.largest, 20'000u);
  EXPECT_LT(longest_, of_one / 50);
  EXPECT_LT(total_, 2 * of_one);
}

TEST_F(HistoryCostTest, LockWaiterDoesNotWaitForALargeDelete) {
  Load("k/", kKeys);
  Load("lock/", 10);
  store_.Delete("k/", "k0");
  const int64_t deleted = store_->revision();
  store_.Delete(NumberedKey("lock/", 0));
  Watch({.key = "k/", .range_end = "k0", .start_revision = deleted});
  Watch({.key = NumberedKey("lock/", 0), .start_revision = deleted});
  Step();
  EXPECT_EQ(sink_.events, 1);
  EXPECT_EQ(store_->watches().Stats().unsynced, 1);
}

TEST_F(HistoryCostTest, LaterPagesAtAnOlderRevisionDeriveTheirCount) {
  Load("k/", kKeys);
  const int64_t revision = store_->revision();
  for (int i = 0; i < 3; ++i) Load("k/", kKeys);
  const uint64_t lookup = StepsOf([&] { store_.engine().Get(HistoryKey({revision, 0})); });
  const uint64_t first = StepsOf([&] { EXPECT_EQ(ReadPage(0, revision), kKeys); });
  EXPECT_LT(first, lookup * kKeys / 2) << "the count must not read each key's history";
  for (int key = 100; key < 2000; key += 100) {
    EXPECT_LT(StepsOf([&] { EXPECT_EQ(ReadPage(key, revision), kKeys - key); }), 400 * lookup);
  }
}

TEST_F(HistoryCostTest, PageOfADeletedPrefixLeavesTheMainEventLoop) {
  Load("k/", 3000);
  const int64_t revision = store_->revision();
  store_.Delete("k/", "k0");
  std::string response;
  EXPECT_FALSE(*store_->RangeIfShort(PageRequest("k/", "k0", revision, 10), &response));
  EXPECT_EQ(ReadPage(0, revision), 3000);
}

void CheckSearch(TestStore& store, const KeySpan& span, int64_t from) {
  std::vector<Revision> expected;
  for (const SharedRevisionEvents& revision : store->ReadEvents(from, 1 << 20, 1 << 30)) {
    for (const Event& event : revision->events) {
      if (span.Contains(event.key)) expected.push_back(event.record.mod);
    }
  }
  SearchLimits limits{.rows = 1000, .events = 40, .bytes = 1 << 20};
  const auto events = NewHistoryView(store.engine())->Search(span, from, limits);
  ASSERT_EQ(events.has_value(), expected.size() <= 40);
  if (!events) return;
  std::vector<Revision> found;
  for (const Event& event : *events) found.push_back(event.record.mod);
  EXPECT_EQ(found, expected);
}

TEST(HistoryModel, SearchesAndCountsAgreeWithScans) {
  for (const EngineKind kind : {EngineKind::kMemory, EngineKind::kLevelDb}) {
    TestStore store(kind, {.watch = {}, .compaction_batch = 3});
    Random random(1);
    const auto key = [&] { return NumberedKey("k", static_cast<int>(random.Below(12))); };
    for (int step = 0; step < 2000 && !HasFailure(); ++step) {
      ASSERT_TRUE(store.Put(key(), std::string(random.Below(30), 'v')).ok());
      if (random.OneIn(15)) store.Delete(key(), random.OneIn(4) ? "l" : "");
      const auto oldest = static_cast<uint64_t>(std::max<int64_t>(store->compact_revision(), 1));
      const auto revision = static_cast<int64_t>(random.Between(oldest + 1, store->revision()));
      const std::string end = random.OneIn(3) ? std::string(random.Below(2), '\0') : key();
      CheckSearch(store, KeySpan::Of(key(), end), revision);
      for (int page = 0; page < 3; ++page) {
        const std::string begin = key();
        const int keys = store.Range(PageRequest(begin, end, revision, 0))->kvs_size();
        EXPECT_EQ(store.Range(PageRequest(begin, end, revision, 1))->count(), keys);
        EXPECT_EQ(Past(&store.engine()).Count(KeySpan::Of(begin, end), revision, 100), keys);
      }
      if (random.OneIn(100)) {
        ASSERT_TRUE(store.Compact(revision).ok());
      }
      store->CompactStep();
    }
  }
}

// A ZooKeeper multi can change a key in these ways.
TEST(HistoryModel, PreviousRecordIsTheStateBeforeTheWholeRevision) {
  TestStore store;
  ASSERT_TRUE(store.Put("a", "before").ok());
  etcdserverpb::TxnRequest txn;
  for (const char operation : std::string("ppdppd")) {
    if (operation == 'p')
      *txn.add_success()->mutable_request_put() = TestStore::PutRequest("a", "x");
    if (operation == 'd') txn.add_success()->mutable_request_delete_range()->set_key("a");
  }
  ASSERT_TRUE(store.Run(CommandKind::kTxn, txn).status.ok());
  const std::unique_ptr<HistoryView> view = NewHistoryView(store.engine());
  std::string previous;
  view->Scan({3, 0}, [&](const EventView& event, HistoryView::Load) {
    previous += view->PreviousRecord(event).value_or(Record()).value + ",";
    return true;
  });
  EXPECT_EQ(previous, "before,before,before,,before,before,");
}

}  // namespace
}  // namespace conclave::kv
