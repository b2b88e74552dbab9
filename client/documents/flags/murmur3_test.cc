#include "client/documents/murmur3.h"

#include <string>

#include "gtest/gtest.h"

namespace conclave::config {
namespace {

using namespace std::string_view_literals;

// The vectors that implementations of MurmurHash3 check themselves with.
TEST(Murmur3Test, HashesAsOthersDo) {
  EXPECT_EQ(Murmur3(""), 0U);
  EXPECT_EQ(Murmur3("", 1), 0x514e28b7U);
  EXPECT_EQ(Murmur3("", 0xffffffff), 0x81f16f39U);
  EXPECT_EQ(Murmur3("\xff\xff\xff\xff"), 0x76293b50U);
  EXPECT_EQ(Murmur3("\x21\x43\x65\x87"), 0xf55b516bU);
  EXPECT_EQ(Murmur3("\x21\x43\x65\x87", 0x5082edee), 0x2362f9deU);
  EXPECT_EQ(Murmur3("\x21\x43\x65"), 0x7e4a8634U);
  EXPECT_EQ(Murmur3("\x21\x43"), 0xa0f7b07aU);
  EXPECT_EQ(Murmur3("\x21"), 0x72661cf4U);
  EXPECT_EQ(Murmur3("\0\0\0\0"sv), 0x2362f9deU);
  EXPECT_EQ(Murmur3("\0\0\0"sv), 0x85f0b427U);
  EXPECT_EQ(Murmur3("\0\0"sv), 0x30f4c306U);
  EXPECT_EQ(Murmur3("\0"sv), 0x514e28b7U);
  EXPECT_EQ(Murmur3("Hello, world!", 0x9747b28c), 0x24884cbaU);
  EXPECT_EQ(Murmur3("The quick brown fox jumps over the lazy dog", 0x9747b28c), 0x2fa826cdU);
}

TEST(Murmur3Test, PlacesAreBelowTheirNumberAndEvenlyTaken) {
  int taken[10] = {};
  for (int i = 0; i < 10'000; ++i) {
    const uint32_t place = PlaceOf("key" + std::to_string(i), 10);
    ASSERT_LT(place, 10U);
    ++taken[place];
  }
  for (const int count : taken) EXPECT_NEAR(count, 1000, 150);
  EXPECT_EQ(PlaceOf("key", 0), 0U);
  EXPECT_LT(PlaceOf("key", 0xffffffff), 0xffffffffU);
}

}  // namespace
}  // namespace conclave::config
