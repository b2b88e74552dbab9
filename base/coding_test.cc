#include "base/coding.h"

#include <gtest/gtest.h>

#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"

namespace conclave {
namespace {

TEST(CodingTest, FixedWidthsAreLittleEndian) {
  std::string out;
  PutFixed32(out, 0x01020304);
  PutFixed64(out, 0x05060708090a0b0c);
  EXPECT_EQ(out, std::string("\x04\x03\x02\x01\x0c\x0b\x0a\x09\x08\x07\x06\x05", 12));
  ByteReader reader(out);
  EXPECT_EQ(reader.Fixed32(), 0x01020304u);
  EXPECT_EQ(reader.Fixed64(), 0x05060708090a0b0cu);
  EXPECT_TRUE(reader.finished());
}

TEST(CodingTest, NumbersAreStoredInPlace) {
  std::string bytes(14, '.');
  StoreFixed32(bytes.data() + 1, 0x01020304);
  StoreFixed64(bytes.data() + 5, 0x1112131415161718);
  EXPECT_EQ(LoadFixed32(bytes.data() + 1), 0x01020304u);
  EXPECT_EQ(LoadFixed64(bytes.data() + 5), 0x1112131415161718u);
  EXPECT_EQ(bytes.front(), '.');
  EXPECT_EQ(bytes.back(), '.');
  EXPECT_EQ(bytes.size(), 14u);
}

TEST(CodingTest, VarintsRoundTripAtEveryWidth) {
  for (int bit = 0; bit < 64; ++bit) {
    for (uint64_t value : {uint64_t{1} << bit, (uint64_t{1} << bit) - 1}) {
      std::string out;
      PutVarint(out, value);
      ByteReader reader(out);
      EXPECT_EQ(reader.Varint(), value);
      EXPECT_TRUE(reader.finished());
    }
  }
  std::string out;
  PutVarint(out, 127);
  EXPECT_EQ(out.size(), 1u);
  out.clear();
  PutVarint(out, 128);
  EXPECT_EQ(out, std::string("\x80\x01", 2)) << "seven bits in each byte, the lowest first";
  out.clear();
  PutVarint(out, std::numeric_limits<uint64_t>::max());
  EXPECT_EQ(out.size(), 10u);
  EXPECT_EQ(ByteReader(out).Varint(), std::numeric_limits<uint64_t>::max());
}

TEST(CodingTest, AVarintBeyond64BitsIsRefused) {
  ByteReader too_large(std::string_view("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", 10));
  EXPECT_EQ(too_large.Varint(), 0u);
  EXPECT_FALSE(too_large.ok());
  ByteReader too_long(std::string_view("\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01", 11));
  too_long.Varint();
  EXPECT_FALSE(too_long.ok());
}

// A varint as its definition has it (Protobuf's encoding guide): no more than ten bytes, and no
// more than 64 bits in them. Nothing if the bytes begin with none.
struct PlainVarint {
  uint64_t value = 0;
  size_t size = 0;
};

std::optional<PlainVarint> PlainlyRead(std::string_view bytes) {
  PlainVarint read;
  for (const char c : bytes) {
    const auto byte = static_cast<uint8_t>(c);
    const uint64_t group = byte & 0x7f;
    const size_t shift = 7 * read.size++;
    if (shift >= 64 || (group << shift) >> shift != group) return std::nullopt;
    read.value |= group << shift;
    if (byte == group) return read;
  }
  return std::nullopt;
}

// Zeros at the end, as no writer of ours makes them, are read too; what is cut off is not.
TEST(CodingTest, WhateverBytesAVarintIsReadFrom) {
  Random random(4);
  int read = 0, refused = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string bytes(random.Below(13), '\0');
    for (char& c : bytes) {
      const bool ends = random.OneIn(10);
      c = static_cast<char>(random.Below(random.OneIn(2) ? 128 : 3) | (ends ? 0 : 0x80));
    }
    const std::optional<PlainVarint> expected = PlainlyRead(bytes);
    ByteReader reader(bytes);
    const uint64_t value = reader.Varint();
    ASSERT_EQ(reader.ok(), expected.has_value()) << ::testing::PrintToString(bytes);
    if (expected) {
      ++read;
      ASSERT_EQ(value, expected->value) << ::testing::PrintToString(bytes);
      ASSERT_EQ(reader.offset(), expected->size);
    } else {
      ++refused;
      ASSERT_EQ(value, 0u);
      ASSERT_EQ(reader.Varint(), 0u) << "it has failed for good";
    }
  }
  EXPECT_GT(read, 5'000);
  EXPECT_GT(refused, 5'000);
}

TEST(CodingTest, VarintsOneAfterTheOther) {
  Random random(5);
  std::string bytes;
  std::vector<uint64_t> values;
  for (int i = 0; i < 1'000; ++i) {
    values.push_back(random.Next() >> random.Below(64));
    PutVarint(bytes, values.back());
  }
  ByteReader reader(bytes);
  for (const uint64_t value : values) ASSERT_EQ(reader.Varint(), value);
  EXPECT_TRUE(reader.finished());
  EXPECT_EQ(reader.Varint(), 0u);
  EXPECT_FALSE(reader.ok());
}

// As a record is read whose end was lost: never as a whole one, and never past the end.
TEST(CodingTest, NothingThatIsCutOffIsFinished) {
  std::string bytes;
  PutFixed32(bytes, 7);
  PutVarint(bytes, 300);
  bytes.append(300, 'x');
  PutVarint(bytes, uint64_t{1} << 40);
  for (size_t size = 0; size <= bytes.size(); ++size) {
    ByteReader reader(std::string_view(bytes).substr(0, size));
    reader.Fixed32();
    reader.Take(reader.Varint());
    reader.Varint();
    ASSERT_EQ(reader.finished(), size == bytes.size()) << size;
    ASSERT_LE(reader.offset(), size);
  }
}

TEST(CodingTest, AReadThatDoesNotFitFailsForGood) {
  ByteReader reader("abc");
  EXPECT_EQ(reader.Fixed32(), 0u);
  EXPECT_EQ(reader.Byte(), 0u);
  EXPECT_FALSE(reader.ok());
  EXPECT_FALSE(reader.finished());
}

// Records rely on this for an empty name or an empty body.
TEST(CodingTest, EmptyFieldsAreReadInTheMiddleAndAtTheEnd) {
  std::string bytes;
  PutVarint(bytes, 0);
  PutByte(bytes, 7);
  PutVarint(bytes, 0);
  ByteReader reader(bytes);
  EXPECT_EQ(reader.Take(reader.Varint()), "");
  EXPECT_EQ(reader.Byte(), 7u);
  EXPECT_EQ(reader.Take(reader.Varint()), "");
  EXPECT_EQ(reader.Take(reader.remaining()), "");
  EXPECT_TRUE(reader.finished());
}

TEST(CodingTest, BytesLeftOverAreNotFinished) {
  ByteReader reader("abc");
  EXPECT_EQ(reader.Take(2), "ab");
  EXPECT_TRUE(reader.ok());
  EXPECT_FALSE(reader.finished());
  EXPECT_EQ(reader.Take(std::numeric_limits<uint64_t>::max()), "");
  EXPECT_FALSE(reader.ok());
}

}  // namespace
}  // namespace conclave
