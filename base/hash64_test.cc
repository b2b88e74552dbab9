#include "base/hash64.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace conclave {
namespace {

// Members of different builds compare these: they must never change. The value is the published one
// of XXH3 for no bytes.
TEST(Hash64Test, IsXxh3) {
  EXPECT_EQ(Hash64(""), 0x2d06800538d394c2u);
  EXPECT_EQ(Hash64("conclave"), Hash64(std::string("conclave")));
}

TEST(Hash64Test, IsTheSameWithTheWidestInstructionsOfThisProcessor) {
  std::string bytes;
  for (int i = 0; i < 3000; ++i) {
    bytes.push_back(static_cast<char>(i * 7));
    ASSERT_EQ(Hash64(bytes), XXH3_64bits(bytes.data(), bytes.size())) << bytes.size();
  }
}

// Values are hashed where they lie in a row, at any address.
TEST(Hash64Test, DoesNotDependOnAlignment) {
  std::string value;
  for (int i = 0; i < 100'000; ++i) value.push_back(static_cast<char>(i % 251));
  const uint64_t expected = XXH3_64bits(value.data(), value.size());
  for (size_t offset = 0; offset < 64; ++offset) {
    const std::string row = std::string(offset, 'h') + value;
    EXPECT_EQ(Hash64(std::string_view(row).substr(offset)), expected) << offset;
  }
}

// Hash64 changes its implementation at this size.
TEST(Hash64Test, ReadsNothingOutsideItsInput) {
  for (size_t size = 230; size <= 270; ++size) {
    const std::string input(size, 'x');
    const std::string padded = "before" + input + "after";
    EXPECT_EQ(Hash64(std::string_view(padded).substr(6, size)), Hash64(input)) << size;
  }
}

TEST(Hash64Test, EveryByteCounts) {
  const std::string bytes(300, 'x');
  std::set<uint64_t> seen = {Hash64(bytes)};
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string other = bytes;
    other[i] = 'y';
    seen.insert(Hash64(other));
    seen.insert(Hash64(std::string_view(bytes).substr(0, i)));
  }
  EXPECT_EQ(seen.size(), 1 + 2 * bytes.size());
}

}  // namespace
}  // namespace conclave
