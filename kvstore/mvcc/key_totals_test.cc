#include "kvstore/mvcc/key_totals.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"
#include "kvstore/engine/memory_engine.h"

namespace conclave::kv {
namespace {

// The totals beside the keys with their bytes, which answer every question the slow way.
class KeyTotalsTest : public ::testing::Test {
 protected:
  void Put(const std::string& key, int64_t bytes = kUsualBytes) {
    const auto [it, is_new] = keys_.emplace(key, bytes);
    is_new ? totals_.Add(key, bytes) : totals_.Grow(key, bytes - it->second);
    it->second = bytes;
  }
  void Remove(std::string key) {  // a copy: it may be the map's own
    const auto it = keys_.find(key);
    if (it == keys_.end()) return;
    totals_.Remove(key, it->second);
    keys_.erase(it);
  }
  // Ends a drain.
  void Write() {
    WriteBatch batch;
    totals_.WriteChanged(batch);
    engine_.Write(batch);
    batch.Clear();
    if (!totals_.needs_balance()) return;
    totals_.Balance(
        [this](const KeySpan& span, KeyTotals::Visit visit) {
          for (const auto& [key, bytes] : keys_) {
            if (span.Contains(key)) visit(key, bytes);
          }
        },
        batch);
    engine_.Write(batch);
  }
  void Restart() {
    totals_ = KeyTotals();
    ASSERT_TRUE(totals_.Load(engine_).ok());
  }
  Totals Scan(const KeySpan& span) {
    Totals totals;
    for (const auto& [key, bytes] : keys_) {
      if (span.Contains(key)) totals += {1, bytes};
    }
    scanned_ += totals.keys;
    return totals;
  }
  Totals Of(const KeySpan& span) {
    scanned_ = 0;
    const KeyTotals::Parts parts = totals_.PartsOf(span);
    Totals totals = parts.known;
    for (const KeyTotals::Parts::Edge& edge : parts.edges) totals += Scan(edge.span());
    return totals;
  }
  size_t Buckets() {
    size_t buckets = 0;
    const std::unique_ptr<Iterator> it = engine_.NewIterator();
    for (it->Seek("c"); it->Valid(); it->Next()) ++buckets;
    return buckets;
  }
  static std::string Key(uint64_t number) {
    std::string key = std::to_string(number);
    return std::string(6 - std::min<size_t>(6, key.size()), '0') + key;
  }

  static constexpr int64_t kUsualBytes = 30;

  KeyTotals totals_;
  std::map<std::string, int64_t> keys_;
  MemoryEngine engine_;
  int64_t scanned_ = 0;  // by the last Of
};

TEST_F(KeyTotalsTest, AreRightWhateverComesAndGoes) {
  Random random(5);
  for (int round = 0; round < Scaled(300); ++round) {
    const bool grows = round % 100 < 60;
    for (uint64_t n = random.Below(200); n > 0; --n) {
      const std::string key = Key(random.Below(20'000));
      if (random.OneIn(grows ? 4 : 40)) {
        Remove(key);
      } else if (grows) {
        Put(key, static_cast<int64_t>(random.Between(10, 5'000)));
      }
    }
    if (!grows) {  // a whole range at once
      const std::string from = Key(random.Below(20'000));
      while (keys_.lower_bound(from) != keys_.end() && !random.OneIn(400)) {
        Remove(keys_.lower_bound(from)->first);
      }
    }
    // Between drains they include what is not written.
    const std::string begin = Key(random.Below(20'000));
    const std::string end = Key(random.Below(20'000));
    ASSERT_EQ(Of({begin, end}), Scan({begin, end}));
    Write();
    ASSERT_EQ(Of({begin, end}), Scan({begin, end}));
    ASSERT_EQ(Of(KeySpan::From(begin)), Scan(KeySpan::From(begin)));
    ASSERT_EQ(Of(KeySpan::From("")), Scan(KeySpan::From("")));
    if (random.OneIn(20)) Restart();
  }
}

// A change finds its bucket by the first 24 bytes of the key, if these differ from the start's.
TEST_F(KeyTotalsTest, AreRightForKeysThatShareLongPrefixes) {
  const std::vector<std::string> prefixes = {"",
                                             std::string(21, '\0'),
                                             std::string(30, '\0'),
                                             std::string(20, 'a'),
                                             std::string(24, 'a'),
                                             std::string(40, '\xff')};
  Random random(7);
  const auto any_key = [&] {
    const std::string& prefix = prefixes[random.Below(prefixes.size())];
    return prefix + Key(random.Below(3000));
  };
  size_t most_buckets = 0;
  for (int round = 0; round < Scaled(120); ++round) {
    if (round % 40 < 25) {
      for (int n = 0; n < 500; ++n) {
        const std::string key = any_key();
        Put(key, static_cast<int64_t>(random.Between(10, 99)));
      }
    } else {
      const std::string from = any_key();
      for (int n = 0; n < 900 && keys_.lower_bound(from) != keys_.end(); ++n) {
        Remove(keys_.lower_bound(from)->first);
      }
    }
    Write();
    most_buckets = std::max(most_buckets, Buckets());
    const std::string begin = any_key();
    ASSERT_EQ(Of(KeySpan::From(begin)), Scan(KeySpan::From(begin)));
    if (random.OneIn(20)) Restart();
  }
  EXPECT_GT(most_buckets, 2 * prefixes.size()) << "too few buckets to share a prefix";
}

TEST_F(KeyTotalsTest, AnEstimateIsOffByHalfABucketAtEitherEdge) {
  for (int i = 0; i < 20'000; ++i) Put(Key(i));
  Write();
  Random random(3);
  constexpr int64_t kEnough = 5000;
  int exact = 0;
  for (int round = 0; round < 500; ++round) {
    const int first = static_cast<int>(random.Below(20'000));
    const int count = static_cast<int>(random.Below(2 * kEnough));
    const std::string begin = Key(first), end = Key(first + count);
    const int64_t about = totals_.About({begin, end}, kEnough);
    const int64_t keys = std::min(count, 20'000 - first);
    EXPECT_GE(about, std::min(keys, kEnough) - KeyTotals::kSplitAbove);
    EXPECT_LE(about, std::min(keys, kEnough) + KeyTotals::kSplitAbove);
    exact += about == keys ? 1 : 0;
  }
  EXPECT_LT(exact, 50) << "it reads nothing";
  EXPECT_EQ(totals_.About(KeySpan::From(""), 100'000), 20'000) << "of whole buckets";
  EXPECT_EQ(totals_.About(KeySpan::Of("x", ""), 10), 1);
}

TEST_F(KeyTotalsTest, AtMostTheBucketsAtTheEdgesAreRead) {
  for (int i = 0; i < 20'000; ++i) {
    Put(Key(i));
    if (i % 1000 == 0) Write();
  }
  Write();
  EXPECT_EQ(Of({"000100", "019900"}), (Totals{19'800, 19'800 * kUsualBytes}));
  EXPECT_LE(scanned_, 2 * KeyTotals::kSplitAbove);
  for (const std::string_view first : {std::string_view(), std::string_view("\0", 1)}) {
    EXPECT_EQ(Of(KeySpan::From(first)).keys, 20'000);
    EXPECT_EQ(scanned_, 0);
  }
}

TEST_F(KeyTotalsTest, BucketsFollowTheNumberOfKeys) {
  for (int i = 0; i < 20'000; ++i) Put(Key(i));
  Write();  // also from one huge bucket at once
  EXPECT_GE(Buckets(), 20'000u / KeyTotals::kSplitAbove);
  EXPECT_LE(Buckets(), 20'000u / KeyTotals::kMergeBelow);
  for (int i = 0; i < 20'000; ++i) {
    if (i % 100 != 0) Remove(Key(i));
  }
  Write();
  EXPECT_LE(Buckets(), 20u);
}

TEST_F(KeyTotalsTest, AKeyPastAnotherIsAboutAsFarAsAsked) {
  for (int i = 0; i < 10'000; ++i) Put(Key(i));
  Write();
  for (const int from : {0, 100, 5'000}) {
    for (const int keys : {0, 300, 4'000}) {
      const std::optional<std::string_view> past = totals_.Past(Key(from), keys * kUsualBytes);
      ASSERT_TRUE(past) << from << " " << keys;
      EXPECT_GT(*past, Key(from + keys));
      EXPECT_LE(*past, Key(from + keys + 2 * KeyTotals::kSplitAbove));
    }
  }
  EXPECT_FALSE(totals_.Past(Key(9'990), 0));
  EXPECT_FALSE(totals_.Past(Key(5'000), 5'100 * kUsualBytes));
}

TEST_F(KeyTotalsTest, DamageIsDataLoss) {
  WriteBatch batch;
  for (const char* damaged : {"\xff", "\x05"}) {
    batch.Put("c", damaged);
    engine_.Write(batch);
    EXPECT_EQ(totals_.Load(engine_).code(), absl::StatusCode::kDataLoss);
  }
}

}  // namespace
}  // namespace conclave::kv
