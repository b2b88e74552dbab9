#include "kvstore/backup/bolt_writer.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/random.h"
#include "kvstore/backup/walk_image.h"

namespace conclave::kv {
namespace {

using Database = std::map<std::string, std::map<std::string, std::string>>;

uint64_t BytesOf(const Database& database) {
  uint64_t bytes = 0;
  for (const auto& [name, records] : database) {
    for (const auto& [key, value] : records) {
      bytes += kBoltElementBytes + key.size() + value.size();
    }
  }
  return bytes;
}

std::string Write(const Database& database, uint64_t pages) {
  BoltWriter writer(pages);
  std::string image;
  for (const auto& [name, records] : database) {
    writer.BeginBucket(name);
    for (const auto& [key, value] : records) {
      writer.Add(key, value);
      image += writer.Take();
    }
    writer.EndBucket();
  }
  while (!writer.complete() && !writer.too_small()) {
    writer.Complete(10'000);
    image += writer.Take();
  }
  return writer.too_small() ? "" : image;
}

void ExpectWhole(const Database& database) {
  const absl::StatusOr<WalkedImage> walked =
      ImageWalker::Walk(Write(database, BoltWriter::PagesFor(BytesOf(database))));
  ASSERT_TRUE(walked.ok()) << walked.status();
  Database read;
  for (const auto& [name, records] : walked->buckets) {
    read[name].insert(records.begin(), records.end());
  }
  EXPECT_EQ(read, database);
}

TEST(BoltWriterTest, HoldsEmptyBucketsAndNone) {
  ExpectWhole({});
  ExpectWhole({{"meta", {}}, {"key", {{"a", ""}}}});
}

// As etcd's own files have them, byte by byte.
TEST(BoltWriterTest, BeginsWithTwoMetaPages) {
  const std::string image = Write({{"meta", {}}}, 8);
  ASSERT_EQ(image.size(), 8u * 4096);
  EXPECT_EQ(image.substr(0, 16), std::string("\0\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0", 16));
  EXPECT_EQ(image.substr(16, 12), std::string("\xed\xda\x0c\xed\2\0\0\0\0\x10\0\0", 12));
  EXPECT_EQ(image.substr(4096, 10), std::string("\1\0\0\0\0\0\0\0\4\0", 10));
  // The sum that FNV's authors publish for "foobar".
  EXPECT_EQ(BoltChecksum("foobar"), 0x85944171f73967e8u);
}

TEST(BoltWriterTest, ValuesMayBeLongerThanPages) {
  ExpectWhole({{"key",
                {{"a", std::string(4096, 'a')},
                 {"b", std::string(3 << 20, 'b')},
                 {"c", "c"},
                 {"d", std::string(70'000, 'd')}}}});
}

// A branch is full after 2,000 pages of 64 KiB, or after two with keys of 32 KiB.
TEST(BoltWriterTest, TreesGrowAsHighAsTheyMust) {
  Database database;
  for (int i = 0; i < 40; ++i) {
    std::string key(kBoltKeyBytesMax, 'k');
    key[0] = static_cast<char>('A' + i);
    database["key"][key] = "value";
  }
  // The names of pages count for nothing here.
  const absl::StatusOr<WalkedImage> walked =
      ImageWalker::Walk(Write(database, 3 * BoltWriter::PagesFor(BytesOf(database))));
  ASSERT_TRUE(walked.ok()) << walked.status();
  EXPECT_EQ(walked->buckets.at("key").size(), 40u);
  EXPECT_GT(walked->depth, 3u);
}

// The walker rejects such a branch. With these keys a page is full after two or four elements, so
// the counts leave every possible remainder on three levels.
TEST(BoltWriterTest, NoBranchHasOneChild) {
  for (const size_t key_bytes : {kBoltKeyBytesMax, kBoltKeyBytesMax / 2}) {
    Database database;
    for (size_t count = 1; count <= 40; ++count) {
      database["key"][std::string(key_bytes, static_cast<char>('A' + count))] = "value";
      const absl::StatusOr<WalkedImage> walked =
          ImageWalker::Walk(Write(database, 3 * BoltWriter::PagesFor(BytesOf(database))));
      ASSERT_TRUE(walked.ok()) << count << " keys of " << key_bytes << ": " << walked.status();
      EXPECT_EQ(walked->buckets.at("key").size(), count);
    }
  }
}

TEST(BoltWriterTest, SaysWhenThereAreTooFewPages) {
  const Database database = {{"key", {{"a", std::string(50'000, 'a')}}}};
  EXPECT_EQ(Write(database, 10), "");
  EXPECT_NE(Write(database, 20), "");
}

TEST(BoltWriterTest, WhatIsCountedIsEnoughAndNotMuchMore) {
  Random random(1);
  for (int round = 0; round < 40; ++round) {
    const uint64_t value_max = uint64_t{1} << random.Below(18);
    Database database;
    uint64_t left = 2 << 20;
    for (uint64_t i = random.Below(3000); i > 0 && left > value_max; --i) {
      const std::string key = fmt::format("{:08}", random.Below(1'000'000));
      const uint64_t size = random.Below(value_max);
      left -= size;
      database["key"][key] = std::string(size, 'v');
      if (random.OneIn(10)) database["lease"][key] = "1";
    }
    ExpectWhole(database);
    const uint64_t bytes = BytesOf(database);
    EXPECT_LT(BoltWriter::PagesFor(bytes) * kBoltPageBytes, bytes * 107 / 100 + (100 << 10));
  }
}

}  // namespace
}  // namespace conclave::kv
