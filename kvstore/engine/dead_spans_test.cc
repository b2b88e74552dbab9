#include "kvstore/engine/dead_spans.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/random.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

std::string Numbered(std::string_view prefix, uint64_t number) {
  return fmt::format("{}{:08}", prefix, number);
}

TEST(SpanListTest, StaysBoundedAndKeepsTheCostlySpans) {
  SpanList list;
  list.Add({"a", "b", 1'000'000});
  for (int i = 0; i < 5000; ++i) list.Add({Numbered("k", i), Numbered("k", i + 1), 100});
  EXPECT_LE(list.spans().size(), SpanList::kSpansMax);
  EXPECT_NE(list.Above("a"), nullptr);
  EXPECT_NE(list.Below("b"), nullptr);
  EXPECT_EQ(list.Below("a"), nullptr);
  EXPECT_EQ(list.Above("b"), nullptr);
}

// A drained engine has no sweeper, so the tombstones stay and the steps are reproducible.
LevelDbOptions UnsweptOptions() {
  LevelDbOptions options = StoreEngineOptions();
  options.drained = true;
  return options;
}

class DeadSpansTest : public ::testing::Test {
 protected:
  static constexpr int kRows = 40'000;
  // A few seeks in each source. A walk through the dead rows takes more than kRows steps.
  static constexpr uint64_t kFewSteps = 1500;

  static WriteBatch Batch(int first, int end, bool put) {
    WriteBatch batch;
    for (int i = first; i < end; ++i) {
      put ? batch.Put(Numbered("k", i), "value") : batch.Delete(Numbered("k", i));
    }
    return batch;
  }
  // Returns the steps of the costlier of a forward and a backward seek.
  uint64_t StepsOfSeek(int row) {
    const uint64_t start = engine_steps;
    engine().NewIterator()->Seek(Numbered("k", row));
    const uint64_t middle = engine_steps;
    engine().NewView()->NewIterator()->SeekForPrev(Numbered("k", row));
    return std::max(middle - start, engine_steps - middle);
  }
  void Fill() {
    engine().Write(Batch(0, kRows, true));
    engine().Flush();
  }
  Engine& engine() { return store_.engine(); }

  TestStore store_{EngineKind::kLevelDb, {}, UnsweptOptions()};
};

TEST_F(DeadSpansTest, NoReaderWalksThroughAFlushedDelete) {
  Fill();
  engine().Write(Batch(1, kRows - 1, false));
  engine().Flush();
  EXPECT_LT(StepsOfSeek(kRows / 2), kFewSteps);
  // The span is split by a put, and loses the rows at its ends.
  for (const auto& [row, put] :
       {std::pair(777, true), {0, false}, {777, false}, {kRows - 1, false}}) {
    engine().Write(Batch(row, row + 1, put));
    engine().Flush();
    for (const int target : {0, 776, 778, kRows}) EXPECT_LT(StepsOfSeek(target), kFewSteps);
  }
}

TEST_F(DeadSpansTest, NoReaderWalksThroughAPreparedDelete) {
  Fill();
  engine().Write(Batch(kRows, 2 * kRows, true));
  engine().PrepareWrite(Batch(0, 2 * kRows, false))();
  for (const int target : {0, kRows, 2 * kRows}) EXPECT_LT(StepsOfSeek(target), kFewSteps);
}

TEST_F(DeadSpansTest, APreparedDeleteThatIsDroppedHidesNothing) {
  Fill();
  engine().PrepareWrite(Batch(0, kRows, false));
  const std::unique_ptr<Iterator> it = engine().NewIterator();
  it->Seek(Numbered("k", 5));
  EXPECT_EQ(it->key(), Numbered("k", 5));
}

TEST_F(DeadSpansTest, OnlyTheFirstReaderWalksAfterARestart) {
  Fill();
  engine().Write(Batch(0, kRows, false));
  store_.Restart();
  StepsOfSeek(kRows / 2);
  for (int row = kRows; row >= 0; row -= 5000) EXPECT_LT(StepsOfSeek(row), kFewSteps);
}

TEST_F(DeadSpansTest, OnlyTheFirstIteratorOfAViewWalks) {
  Fill();
  engine().Write(Batch(0, kRows, false));
  store_.Restart();
  const std::unique_ptr<EngineView> view = engine().NewView();
  engine().Write(Batch(7, 8, true));
  engine().Flush();
  view->NewIterator()->Seek("k");
  const uint64_t start = engine_steps;
  view->NewIterator()->Seek(Numbered("k", 1));
  EXPECT_LT(engine_steps - start, kFewSteps);
  const std::unique_ptr<Iterator> it = engine().NewIterator();
  it->Seek("k");
  EXPECT_EQ(it->key(), Numbered("k", 7)) << "the view's span must not hide a later row";
}

TEST_F(DeadSpansTest, AReaderStopsAtItsBounds) {
  Fill();
  engine().Write(Batch(0, kRows, false));
  const uint64_t start = engine_steps;
  const std::unique_ptr<Iterator> it = engine().NewIterator();
  it->SetBounds(Numbered("k", 20'000), Numbered("k", 20'002));
  it->Seek(Numbered("k", 20'000));
  it->SeekForPrev(Numbered("k", 20'001));
  EXPECT_LT(engine_steps - start, kFewSteps);
}

TEST_F(DeadSpansTest, AReaderThatMustNotWaitLeavesALongWalkToAnother) {
  Fill();
  engine().Write(Batch(0, kRows, false));
  const auto misses = [&] {
    const CachedOnly cached_only;
    engine().NewIterator()->Seek("k");
    return cached_only.missed();
  };
  EXPECT_TRUE(misses());
  engine().NewView()->NewIterator()->Seek("k");
  EXPECT_FALSE(misses());
}

TEST_F(DeadSpansTest, TheHeadOfAQueueStaysCheap) {
  Fill();
  for (int head = 0; head < 2 * kRows; head += 20) {
    engine().Write(Batch(kRows + head, kRows + head + 20, true));
    engine().Write(Batch(head, head + 20, false));
    if (head % 30'000 == 0) engine().Flush();
    const uint64_t start = engine_steps;
    const std::unique_ptr<Iterator> it = engine().NewIterator();
    it->Seek("k");
    ASSERT_EQ(it->key(), Numbered("k", head + 20));
    ASSERT_LT(engine_steps - start, 2 * kFewSteps) << head;
  }
}

// The parameter: whether revisions are compacted.
class AgedLockTest : public DeadSpansTest, public ::testing::WithParamInterface<bool> {
 protected:
  // Takes and releases the lock, each time with a new lease. Returns the mean steps.
  uint64_t Lock(int times) {
    const uint64_t start = engine_steps;
    for (int i = 0; i < times; ++i) {
      const auto lease = static_cast<int64_t>(1 + random_.Below(99'999'999));
      const std::string key = Numbered("lock/", lease);
      EXPECT_TRUE(store_.Grant(lease).ok() && store_.Put(key, "", lease).ok());
      EXPECT_EQ(store_.Read("lock/", "lock0"), key + "=");
      // A revoke searches like this if the lease has several keys, or is older than the process.
      EXPECT_EQ(store_->lessor().Keys(lease).size(), 1U);
      EXPECT_TRUE(store_.Revoke(lease).ok());
    }
    return (engine_steps - start) / times;
  }
  Random random_{1};
};

TEST_P(AgedLockTest, StepsDoNotFollowTheNumberOfReleasedLocks) {
  // Binary searches in a fuller write buffer take about twice the steps.
  const uint64_t limit = Lock(500) * 9 / 4;
  for (int round = 0; round < 4; ++round) {
    Lock(4000);
    if (GetParam()) {
      ASSERT_TRUE(store_.Compact(store_->revision()).ok());
      store_.CompactFully();
    }
    EXPECT_LE(Lock(500), limit) << "buffered, round " << round;
    engine().Flush();
    if (round % 2 == 1) {
      store_.Restart();
      Lock(1);  // finds the spans again
    }
    EXPECT_LE(Lock(500), limit) << "flushed, round " << round;
  }
}

INSTANTIATE_TEST_SUITE_P(Compaction, AgedLockTest, ::testing::Bool());

using Rows = std::map<std::string, std::string>;
constexpr uint64_t kModelKeys = 3000;

// Seeks to a random key and walks on, turning around now and then.
void CheckWalk(const EngineReader& reader, const Rows& rows, Random& random) {
  const std::unique_ptr<Iterator> it = reader.NewIterator();
  const auto before = [&](auto row) { return row == rows.begin() ? rows.end() : std::prev(row); };
  for (int seek = 0; seek < 2; ++seek) {
    const std::string target = Numbered("k", random.Below(kModelKeys));
    bool forward = random.OneIn(2);
    forward ? it->Seek(target) : it->SeekForPrev(target);
    auto row = forward ? rows.lower_bound(target) : before(rows.upper_bound(target));
    for (uint64_t steps = random.Below(100); steps > 0; --steps) {
      ASSERT_EQ(it->Valid(), row != rows.end());
      if (row == rows.end()) break;
      ASSERT_EQ(it->key(), row->first);
      ASSERT_EQ(it->value(), row->second);
      if (random.OneIn(30)) forward = !forward;
      forward ? it->Next() : it->Prev();
      row = forward ? std::next(row) : before(row);
    }
  }
}

void CheckBoundedScan(const EngineReader& reader, const Rows& rows, Random& random) {
  const uint64_t first = random.Below(kModelKeys);
  const std::string begin = Numbered("k", first);
  const std::string last = Numbered("k", first + random.Below(100));
  const std::unique_ptr<Iterator> it = reader.NewIterator();
  it->SetBounds(begin, last + '\0');
  const bool forward = random.OneIn(2);
  Rows found;
  forward ? it->Seek(begin) : it->SeekForPrev(last);
  while (it->Valid() && it->key() >= begin && it->key() <= last) {
    found.emplace(it->key(), it->value());
    forward ? it->Next() : it->Prev();
  }
  EXPECT_EQ(found, Rows(rows.lower_bound(begin), rows.upper_bound(last)));
}

WriteBatch RandomStretch(Rows& rows, const std::string& value, Random& random) {
  WriteBatch batch;
  const bool put = random.OneIn(2);
  const uint64_t stride = put && random.OneIn(2) ? 1 + random.Below(60) : 1;
  const uint64_t first = random.Below(kModelKeys);
  const uint64_t end = first + 1 + random.Below(uint64_t{2} << random.Below(11));
  for (uint64_t i = first; i < end; i += stride) {
    const std::string key = Numbered("k", i % kModelKeys);
    if (put) {
      batch.Put(key, rows[key] = value);
    } else {
      batch.Delete(key);
      rows.erase(key);
    }
  }
  return batch;
}

TEST(DeadSpansModelTest, ReadersAndOldViewsAgreeWithAMap) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    Random random(seed);
    MemoryFileSystem disk;
    LockedFileSystem fs(&disk);
    LevelDbOptions options;
    options.write_buffer_bytes = 128 << 10;
    options.drained = seed % 2 == 0;
    const std::unique_ptr<Engine> engine = *OpenLevelDbEngine(&fs, "db", options);
    Rows rows;
    Rows old_rows;
    std::unique_ptr<EngineView> old = engine->NewView();
    for (int step = 0; step < 500; ++step) {
      const WriteBatch batch = RandomStretch(rows, std::to_string(step), random);
      if (random.OneIn(4)) {
        auto write = engine->PrepareWrite(batch);
        if (random.OneIn(10)) engine->Flush();
        write();
      } else {
        engine->Write(batch);
      }
      if (random.OneIn(30)) {
        old = engine->NewView();
        old_rows = rows;
      }
      CheckBoundedScan(*engine, rows, random);
      CheckWalk(*engine, rows, random);
      CheckWalk(*old, old_rows, random);
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace conclave::kv
