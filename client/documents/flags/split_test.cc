// How `fractional` shares keys out: as flagd's providers do, and so that a key stays where it is.
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"
#include "client/documents/flags/flag_set.h"
#include "gtest/gtest.h"

namespace conclave::flags {
namespace {

using Json = nlohmann::json;

class Split {
 public:
  // Variants "0", "1" and so on, with these weights.
  explicit Split(const std::vector<int>& weights, Json bucketing = nullptr,
                 const std::string& name = "split")
      : name_(name) {
    Json buckets = Json::array(), variants = Json::object();
    if (!bucketing.is_null()) buckets.push_back(bucketing);
    for (size_t i = 0; i < weights.size(); ++i) {
      variants[std::to_string(i)] = i;
      buckets.push_back({std::to_string(i), weights[i]});
    }
    const Json flag = {{"variants", variants}, {"targeting", {{"fractional", buckets}}}};
    absl::StatusOr<FlagSet> set = FlagSet::Parse({{"flags", {{name, flag}}}});
    EXPECT_TRUE(set.ok()) << set.status();
    set_ = *std::move(set);
  }

  int Of(const EvaluationContext& context) const {
    const Resolution found = set_.Evaluate({.flag = name_, .context = context});
    EXPECT_EQ(found.reason, "TARGETING_MATCH");
    return static_cast<int>(*found.value->As<std::int64_t>());
  }
  int Of(const std::string& key) const { return Of(EvaluationContext{.targeting_key = key}); }

 private:
  std::string name_;
  FlagSet set_;
};

// Flagd's own test bed expects these of providers that share out by (hash * sum) >> 32.
TEST(SplitTest, SharesOutAsFlagdDoes) {
  const auto by_name = [](const std::string& name) {
    return EvaluationContext{.attributes = {{"user", FlagValue::Structure{{"name", name}}}}};
  };
  const Json with_flag = {{"cat", {{{"var", "$flagd.flagKey"}}, {{"var", "user.name"}}}}};
  const Split flag({25, 25, 25, 25}, with_flag, "fractional-flag");
  EXPECT_EQ(flag.Of(by_name("jack")), 2);
  EXPECT_EQ(flag.Of(by_name("queen")), 3);
  EXPECT_EQ(flag.Of(by_name("ten")), 0);
  EXPECT_EQ(flag.Of(by_name("nine")), 1);
  EXPECT_EQ(flag.Of(by_name("3")), 0);

  const Json with_seed = {{"cat", {"shared-seed", {{"var", "user.name"}}}}};
  for (const char* const name : {"fractional-flag-A-shared-seed", "another"}) {
    const Split seeded({25, 25, 25, 25}, with_seed, name);
    EXPECT_EQ(seeded.Of(by_name("seven")), 2);
    EXPECT_EQ(seeded.Of(by_name("eight")), 1);
    EXPECT_EQ(seeded.Of(by_name("nine")), 0);
    EXPECT_EQ(seeded.Of(by_name("two")), 3);
  }

  const Split shorthand({1, 1}, nullptr, "fractional-flag-shorthand");
  EXPECT_EQ(shorthand.Of("jon@company.com"), 0);
  EXPECT_EQ(shorthand.Of("jane@company.com"), 1);

  // Their hashes are 0, 1, the largest and the smallest with and without the highest bit, and the
  // largest of all.
  const Split edges({50, 50}, {{"var", "targetingKey"}});
  for (const char* const key : {"ejOoVL", "bY9fO-", "SI7p-"}) EXPECT_EQ(edges.Of(key), 0) << key;
  for (const char* const key : {"6LvT0", "ceQdGm"}) EXPECT_EQ(edges.Of(key), 1) << key;
}

std::vector<std::string> RandomKeys(Random& random, int count) {
  std::vector<std::string> keys;
  for (int i = 0; i < count; ++i) keys.push_back("user-" + std::to_string(random.Next()));
  return keys;
}

TEST(SplitTest, SharesAreAsLargeAsTheirWeights) {
  Random random(1);
  for (int round = 0; round < Scaled(20); ++round) {
    std::vector<int> weights;
    int sum = 0;
    for (uint64_t i = random.Between(1, 8); i > 0; --i) {
      weights.push_back(static_cast<int>(random.Below(1000)));
      sum += weights.back();
    }
    weights.push_back(1000 - sum % 1000);
    sum += weights.back();
    const Split split(weights, nullptr, "flag-" + std::to_string(random.Next()));
    std::vector<int> shares(weights.size());
    const int keys = 10'000;
    for (const std::string& key : RandomKeys(random, keys)) {
      const int variant = split.Of(key);
      EXPECT_EQ(split.Of(key), variant);
      ++shares[static_cast<size_t>(variant)];
    }
    // Five times the standard deviation, which is 50 at most.
    for (size_t i = 0; i < weights.size(); ++i) {
      EXPECT_NEAR(shares[i], static_cast<double>(keys) * weights[i] / sum, 250) << i;
      EXPECT_TRUE(weights[i] > 0 || shares[i] == 0);
    }
  }
}

TEST(SplitTest, AGrowingShareOnlyGainsKeys) {
  Random random(2);
  for (int round = 0; round < Scaled(10); ++round) {
    const std::vector<std::string> keys = RandomKeys(random, 2000);
    std::map<std::string, bool> taken;
    for (int percent = 0; percent <= 100; percent += static_cast<int>(random.Between(1, 20))) {
      const Split split({percent, 100 - percent});
      for (const std::string& key : keys) {
        const bool takes_part = split.Of(key) == 0;
        EXPECT_TRUE(takes_part || !taken[key]) << key << " left at " << percent;
        taken[key] = takes_part;
      }
    }
  }
}

// A user who is among the first for one flag should not be so for all.
TEST(SplitTest, FlagsShareOutIndependently) {
  Random random(3);
  const Split one({10, 90}, nullptr, "one"), other({10, 90}, nullptr, "other");
  int both = 0;
  for (const std::string& key : RandomKeys(random, 10'000)) {
    if (one.Of(key) == 0 && other.Of(key) == 0) ++both;
  }
  EXPECT_NEAR(both, 100, 50);
}

TEST(SplitTest, HashesAConstantBucketingValueForEveryKey) {
  const std::vector<int> weights(100, 1);
  const int variant = Split(weights, {{"var", "targetingKey"}}).Of("seed");
  for (const char* key : {"a", "b"}) EXPECT_EQ(Split(weights, "seed").Of(key), variant);
}

}  // namespace
}  // namespace conclave::flags
