// Usage by prefix, compared with a full scan.
#include "kvstore/mvcc/usage.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/random.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

using conclavepb::UsageRequest;
using conclavepb::UsageResponse;

UsageRequest RequestFor(const std::string& prefix, int64_t depth, int64_t limit) {
  UsageRequest request;
  request.set_prefix(prefix);
  request.set_depth(depth);
  request.set_limit(limit);
  EXPECT_EQ(CompleteUsageRequest(request), absl::OkStatus());
  return request;
}

// Returns the response that follows from a Range of all keys.
UsageResponse Scanned(const etcdserverpb::RangeResponse& all, const UsageRequest& request) {
  UsageResponse expected;
  std::map<std::string, conclavepb::UsageEntry> entries;
  std::vector<conclavepb::UsageEntry> sorted;
  for (const mvccpb::KeyValue& kv : all.kvs()) {
    const std::string& key = kv.key();
    if (!key.starts_with(request.prefix())) continue;
    etcdserverpb::RangeResponse alone;
    *alone.add_kvs() = kv;
    const auto bytes = static_cast<int64_t>(alone.ByteSizeLong());
    expected.set_keys(expected.keys() + 1);
    expected.set_bytes(expected.bytes() + bytes);
    int64_t depth = 0;
    for (size_t begin = request.prefix().size(), i = begin; i < key.size(); ++i) {
      const bool ends_level = key[i] == '/' && i > begin;
      if (!ends_level && i + 1 < key.size()) continue;
      if (++depth > request.depth()) break;
      conclavepb::UsageEntry& entry = entries[key.substr(0, i + 1)];
      entry.set_name(key.substr(0, i + 1));
      entry.set_is_key(!ends_level);
      entry.set_depth(depth);
      entry.set_keys(entry.keys() + 1);
      entry.set_bytes(entry.bytes() + bytes);
      begin = i + 1;
    }
    // A key that equals a prefix is listed below it.
    const bool is_prefix = depth == 0 || (depth < request.depth() && !entries[key].is_key());
    if (!is_prefix) continue;
    conclavepb::UsageEntry& own = sorted.emplace_back();
    own.set_name(key);
    own.set_is_key(true);
    own.set_depth(depth + 1);
    own.set_keys(1);
    own.set_bytes(bytes);
  }
  for (const auto& [name, entry] : entries) sorted.push_back(entry);
  std::ranges::sort(sorted, {}, [](const conclavepb::UsageEntry& entry) {
    return std::tuple(-entry.bytes(), entry.name(), entry.depth());
  });
  const int64_t shown = std::min<int64_t>(std::ssize(sorted), request.limit());
  expected.mutable_entries()->Add(sorted.begin(), sorted.begin() + shown);
  expected.set_omitted(std::ssize(sorted) - shown);
  return expected;
}

class KeyUsageTest : public testing::TestWithParam<EngineKind> {
 protected:
  void Fill(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      store_.Apply(CommandKind::kPut, TestStore::PutRequest(prefix + std::to_string(i), "v", 0));
    }
    store_->Commit();
  }
  UsageResponse Measure(const UsageRequest& request) {
    return MeasureUsage(*store_->ViewAll().engine, request);
  }

  TestStore store_{GetParam()};
};

TEST_P(KeyUsageTest, EqualsAFullScanAfterRandomChanges) {
  Random random(1);
  const std::vector<std::string> parts = {"a/", "a/", "a/", "a/", "b/", "/", "c", "\xff", {'\0'}};
  const auto path = [&](size_t length) {
    std::string text;
    while (length-- > 0) text += parts[random.Below(parts.size())];
    return text;
  };
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 1500; ++i) {
      const std::string suffix = random.Below(8) == 0 ? "" : std::to_string(random.Below(1000));
      store_.Apply(CommandKind::kPut, TestStore::PutRequest(path(1 + random.Below(4)) + suffix,
                                                            std::string(random.Below(40), 'v'), 0));
    }
    store_->Commit();
    const std::string deleted = path(2);
    store_.Delete(deleted, deleted + "5");
    etcdserverpb::RangeRequest everything;
    everything.set_key(std::string(1, '\0'));
    everything.set_range_end(std::string(1, '\0'));
    etcdserverpb::RangeResponse all;
    ASSERT_EQ(store_->Range(everything, &all), absl::OkStatus());
    for (int i = 0; i < 24; ++i) {
      const UsageRequest request = RequestFor(path(i % 3), 1 + i % 4, i % 5 == 0 ? 1000 : 7);
      ASSERT_EQ(Measure(request).DebugString(), Scanned(all, request).DebugString())
          << request.DebugString();
    }
  }
}

TEST_P(KeyUsageTest, ReadsOnlyTheEdgesOfALargePrefix) {
  Fill("large/", 5000);
  // The bucket's totals still count a key that is removed behind the store's back.
  WriteBatch batch;
  batch.Delete(LatestKey("large/3000"));
  store_.engine().Write(batch);
  EXPECT_EQ(Measure(RequestFor("", 1, 1)).keys(), 5000);
  EXPECT_EQ(Measure(RequestFor("", 2, 1)).keys(), 4999);
}

TEST_P(KeyUsageTest, ListsAKeyThatEqualsThePrefix) {
  Fill("k", 12);
  const UsageResponse usage = Measure(RequestFor("k1", 1, 20));
  EXPECT_EQ(usage.entries_size(), 3);
  EXPECT_EQ(std::ranges::count(usage.entries(), "k1", &conclavepb::UsageEntry::name), 1);
}

TEST_P(KeyUsageTest, TruncatesLongNames) {
  Fill(std::string(5000, 'k'), 1);
  const UsageResponse usage = Measure(RequestFor("", 1, 1));
  ASSERT_EQ(usage.entries_size(), 1);
  EXPECT_EQ(usage.entries(0).name(), std::string(1024, 'k'));
  EXPECT_TRUE(usage.entries(0).truncated());
  EXPECT_GT(usage.entries(0).bytes(), 5000);
}

INSTANTIATE_TEST_SUITE_P(Engines, KeyUsageTest,
                         testing::Values(EngineKind::kMemory, EngineKind::kLevelDb), EngineName);

TEST(UsageRequestTest, RejectsFieldsThatAreOutOfRange) {
  for (const auto& [depth, limit, separator] :
       {std::tuple(17, 1, "/"), {-1, 1, "/"}, {1, 1001, "/"}, {1, -1, "/"}, {1, 1, "::"}}) {
    UsageRequest request;
    request.set_depth(depth);
    request.set_limit(limit);
    request.set_separator(separator);
    EXPECT_TRUE(absl::IsInvalidArgument(CompleteUsageRequest(request))) << request.DebugString();
  }
}

}  // namespace
}  // namespace conclave::kv
