// Whether a set of grants covers a range, against an oracle that looks at single keys.
#include "kvstore/auth/key_set.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"

namespace conclave::kv {
namespace {

const std::string kOpen(1, '\0');

struct Range {
  std::string key;
  std::string range_end;

  bool Has(const std::string& at) const {
    if (range_end.empty()) return at == key;
    return at >= key && (range_end == kOpen || at < range_end);
  }
};

bool Covers(const std::vector<Range>& grants, const Range& asked) {
  KeySet set;
  for (const Range& grant : grants) set.Add(grant.key, grant.range_end);
  return set.Covers(KeySpan::Of(asked.key, asked.range_end));
}

TEST(KeySet, JoinsGrantsThatTouch) {
  const std::vector<Range> grants = {{"a", "b"}, {"b", "c"}, {"x", ""}, {"xy", "z"}};
  EXPECT_TRUE(Covers(grants, {"a", "c"}));
  EXPECT_TRUE(Covers(grants, {"x", ""}));
  EXPECT_FALSE(Covers(grants, {"a", "d"}));
  EXPECT_FALSE(Covers(grants, {"a", kOpen}));
  EXPECT_FALSE(Covers(grants, {"c", ""}));
}

TEST(KeySet, OneKeyAndTheNextAreNeighbours) {
  const std::string next("x\0", 2);
  EXPECT_TRUE(Covers({{"x", ""}, {next, "z"}}, {"x", "z"}));
  EXPECT_FALSE(Covers({{"x", ""}, {next + "a", "z"}}, {"x", "z"}));
}

TEST(KeySet, AllKeysAreAGrant) {
  const std::vector<Range> all = {{kOpen, kOpen}};
  EXPECT_TRUE(Covers(all, {"a", ""}));
  EXPECT_TRUE(Covers(all, {"a", kOpen}));
  EXPECT_TRUE(Covers(all, {kOpen, kOpen}));
}

TEST(KeySet, ARangeWithoutKeysIsWhereItBegins) {
  const std::vector<Range> grants = {{"b", "d"}};
  EXPECT_TRUE(Covers(grants, {"b", "b"}));
  EXPECT_TRUE(Covers(grants, {"c", "a"}));
  EXPECT_FALSE(Covers(grants, {"a", "a"}));
  EXPECT_FALSE(Covers(grants, {"d", "c"}));
  EXPECT_FALSE(Covers({}, {"a", "a"}));
}

std::string DrawKey(Random& random) {
  std::string key;
  for (uint64_t size = random.Between(1, 2); size > 0; --size) {
    key.push_back(std::string("\0ab", 3)[random.Below(3)]);
  }
  return key;
}

Range Draw(Random& random) {
  Range range{.key = DrawKey(random), .range_end = {}};
  if (random.OneIn(3)) return range;
  range.range_end = random.OneIn(6) ? kOpen : DrawKey(random);
  return range;
}

// Where a range is not covered, it is not covered at its first key, or at one where a grant ends.
bool OracleCovers(const std::vector<Range>& grants, const Range& asked) {
  const bool without_keys =
      !asked.range_end.empty() && asked.range_end != kOpen && asked.range_end <= asked.key;
  if (without_keys) return OracleCovers(grants, {asked.key, {}});
  std::vector<std::string> keys = {asked.key, "zz"};  // the last is after all ends
  for (const Range& grant : grants) {
    keys.push_back(grant.range_end.empty() ? grant.key + kOpen : grant.range_end);
  }
  return std::ranges::all_of(keys, [&](const std::string& key) {
    return !asked.Has(key) ||
           std::ranges::any_of(grants, [&](const Range& grant) { return grant.Has(key); });
  });
}

TEST(KeySet, AgreesWithAnOracleOfSingleKeys) {
  Random random(22);
  int covered = 0;
  const int rounds = Scaled(100'000);
  for (int round = 0; round < rounds; ++round) {
    std::vector<Range> grants(random.Below(5));
    std::ranges::generate(grants, [&] { return Draw(random); });
    const Range asked = Draw(random);
    const bool expected = OracleCovers(grants, asked);
    ASSERT_EQ(Covers(grants, asked), expected) << "round " << round;
    covered += expected;
  }
  EXPECT_GT(covered, rounds / 10);
  EXPECT_LT(covered, rounds * 9 / 10);
}

}  // namespace
}  // namespace conclave::kv
