#include "jepsen-style-tests/tools/bench/load/random_values.h"

#include <gtest/gtest.h>

#include <set>

namespace conclave::client {
namespace {

std::string NextValue(RandomValues& values, std::uint64_t key_number) {
  std::string value;
  const std::string_view rest = values.Next(key_number, &value);
  return value.append(rest);
}

TEST(RandomValuesTest, ValuesOfEverySizeMatchWithAnotherSeed) {
  for (const std::size_t size : {0, 1, 8, 9, 4096, 5'000'001}) {
    RandomValues values(size, 1);
    const std::string value = NextValue(values, 7);
    EXPECT_EQ(value.size(), size);
    EXPECT_TRUE(RandomValues(size, 2).Matches(7, value)) << size;
  }
}

TEST(RandomValuesTest, ACorruptOrMisplacedValueDoesNotMatch) {
  RandomValues values(64, 1);
  const std::string value = NextValue(values, 7);
  EXPECT_FALSE(values.Matches(8, value));
  EXPECT_FALSE(values.Matches(7, value.substr(0, 63)));
  for (std::size_t at = 0; at < value.size(); ++at) {
    std::string corrupt = value;
    corrupt[at] ^= 1;
    EXPECT_FALSE(values.Matches(7, corrupt)) << at;
  }
}

TEST(RandomValuesTest, ConsecutiveValuesRepeatNothingThatACompressorCouldUse) {
  RandomValues values(1024, 1);
  std::string block;
  for (int i = 0; i < 16; ++i) block += NextValue(values, 7);
  std::set<std::string_view> seen;
  for (std::size_t at = 0; at + 6 <= block.size(); ++at) {
    ASSERT_TRUE(seen.insert(std::string_view(block).substr(at, 6)).second) << at;
  }
}

}  // namespace
}  // namespace conclave::client
