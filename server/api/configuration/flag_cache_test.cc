#include "server/api/configuration/flag_cache.h"

#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"

#include "kvstore/errors.h"

namespace conclave::server {
namespace {

KeyValue StoredAt(std::int64_t revision, const std::string& key, const std::string& value) {
  KeyValue pair;
  pair.key = key;
  pair.value = value;
  pair.mod_revision = revision;
  return pair;
}

config::Reading FlagsAt(std::int64_t revision, size_t padding = 0) {
  config::Reading reading{.name = "flags"};
  reading.document =
      StoredAt(revision, "config/flags", R"({"flags": {}})" + std::string(padding, ' '));
  reading.layers["a"] = StoredAt(1, "config/flags@a", "{}");
  reading.layers["b"] = StoredAt(1, "config/flags@b", "{}");
  return reading;
}

TEST(FlagCacheTest, AnEntryDependsOnEverySourceAndTheOrderOfLayers) {
  FlagCache cache;
  const auto first = *cache.Find(FlagsAt(1), {"a", "b"});
  EXPECT_TRUE(first->Get().ok());
  EXPECT_EQ(*cache.Find(FlagsAt(1), {"a", "absent", "b"}), first);
  EXPECT_NE(*cache.Find(FlagsAt(1), {"b", "a"}), first);
  EXPECT_NE(*cache.Find(FlagsAt(2), {"a", "b"}), first);
  config::Reading reading = FlagsAt(1);
  reading.layers.erase("b");
  EXPECT_NE(*cache.Find(reading, {"a", "b"}), first);
  reading = FlagsAt(1);
  reading.schema = StoredAt(3, "config.schema/flags", R"({"required": ["metadata"]})");
  EXPECT_TRUE(absl::IsInvalidArgument((*cache.Find(reading, {"a", "b"}))->Get().status()));
}

TEST(FlagCacheTest, EvictsTheLeastRecentlyUsedEntries) {
  for (const size_t padding : {size_t{0}, FlagCache::kBytesMax / 4}) {
    FlagCache cache;
    const std::weak_ptr<CachedFlags> used = *cache.Find(FlagsAt(1, padding), {});
    const std::weak_ptr<CachedFlags> idle = *cache.Find(FlagsAt(2, padding), {});
    const int more = padding == 0 ? FlagCache::kEntriesMax - 1 : 2;
    for (int i = 0; i < more; ++i) {
      EXPECT_FALSE(idle.expired());
      ASSERT_TRUE(cache.Find(FlagsAt(1, padding), {}).ok());
      ASSERT_TRUE(cache.Find(FlagsAt(3 + i, padding), {}).ok());
    }
    EXPECT_FALSE(used.expired());
    EXPECT_TRUE(idle.expired());
  }
  EXPECT_TRUE(
      absl::IsInvalidArgument(FlagCache().Find(FlagsAt(1, FlagCache::kBytesMax), {}).status()));
}

TEST(FlagCacheTest, LimitsTheEvictedEntriesThatRequestsHold) {
  FlagCache cache;
  std::vector<std::shared_ptr<CachedFlags>> held;
  const auto find = [&](int revision) {
    return cache.Find(FlagsAt(revision, FlagCache::kBytesMax / 2), {});
  };
  for (int i = 1; i <= 9; ++i) held.push_back(find(i).value());
  EXPECT_EQ(find(10).status(), kv::ErrTooManyRequests());
  held.clear();
  EXPECT_TRUE(find(10).ok());
}

}  // namespace
}  // namespace conclave::server
