#include "kvstore/backup/bolt_reader.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <utility>

#include "base/memory_file_system.h"
#include "base/text.h"
#include "kvstore/backup/bolt_writer.h"

namespace conclave::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

using Records = std::vector<std::pair<std::string, std::string>>;

constexpr uint32_t kPage = kBoltPageBytes;

std::string NumberedKey(int number) { return fmt::format("key {:06}", number); }

// One bucket of many pages, with a value that is larger than a page, and one of a few records.
std::string Image(int keys = 3000) {
  BoltWriter writer(400);
  writer.BeginBucket("many");
  for (int i = 0; i < keys; ++i) {
    writer.Add(NumberedKey(i),
               std::string(i == 7 ? 3 * kPage : 20, static_cast<char>('a' + i % 26)));
  }
  writer.EndBucket();
  writer.BeginBucket("few");
  writer.Add("a", "1");
  writer.Add("b", "");
  writer.EndBucket();
  std::string image;
  while (!writer.complete()) {
    writer.Complete(1 << 20);
    image += writer.Take();
  }
  EXPECT_FALSE(writer.too_small());
  return image;
}

class BoltReaderTest : public ::testing::Test {
 protected:
  absl::StatusOr<BoltReader> Open(const std::string& image) {
    EXPECT_TRUE(ReplaceFile(fs_, "/image", image).ok());
    file_ = *fs_.Open("/image", OpenMode::kReadOnly);
    return BoltReader::Open(file_.get(), image.size());
  }
  static absl::StatusOr<Records> Read(BoltReader& reader, std::string_view bucket) {
    Records records;
    const absl::Status status =
        reader.ReadBucket(bucket, [&records](std::string_view key, std::string_view value) {
          records.emplace_back(key, value);
          return absl::OkStatus();
        });
    if (!status.ok()) return status;
    return records;
  }
  // Of opening the image, and reading all of it.
  std::string ErrorOf(const std::string& image) {
    absl::StatusOr<BoltReader> reader = Open(image);
    absl::Status status = reader.status();
    if (reader.ok()) {
      for (const std::string_view bucket : reader->BucketNames()) {
        if (status.ok()) status = Read(*reader, bucket).status();
      }
    }
    EXPECT_TRUE(absl::IsDataLoss(status)) << status;
    return std::string(MessageOf(status));
  }
  // The first page from the second meta page on that is so.
  static uint64_t FindPage(const std::string& image,
                           const std::function<bool(const BoltPageHeader&)>& is_so) {
    for (uint64_t page = 2; page < image.size() / kPage; ++page) {
      const BoltPageHeader header = LoadBoltPageHeader(image.data() + page * kPage);
      if (header.page == page && is_so(header)) return page;
    }
    ADD_FAILURE() << "no such page";
    return 0;
  }
  static uint64_t FindBranch(const std::string& image) {
    return FindPage(image, [](const auto& header) { return header.kind == BoltPageKind::kBranch; });
  }

  MemoryFileSystem fs_;
  std::unique_ptr<File> file_;
};

TEST_F(BoltReaderTest, ReadsWhatWasWritten) {
  absl::StatusOr<BoltReader> reader = Open(Image());
  ASSERT_TRUE(reader.ok()) << reader.status();
  EXPECT_THAT(reader->BucketNames(), ElementsAre("few", "many"));
  EXPECT_THAT(*Read(*reader, "few"), ElementsAre(Pair("a", "1"), Pair("b", "")));
  const absl::StatusOr<Records> many = Read(*reader, "many");
  ASSERT_TRUE(many.ok()) << many.status();
  ASSERT_EQ(many->size(), 3000u);
  EXPECT_EQ((*many)[7].second, std::string(3 * kPage, 'h'));
  EXPECT_EQ(many->back().first, NumberedKey(2999));
  EXPECT_THAT(*Read(*reader, "none"), IsEmpty());
}

TEST_F(BoltReaderTest, StopsWhereItsCallerDoes) {
  absl::StatusOr<BoltReader> reader = Open(Image());
  int seen = 0;
  const absl::Status status = reader->ReadBucket("many", [&seen](auto, auto) {
    return ++seen == 5 ? absl::CancelledError("enough") : absl::OkStatus();
  });
  EXPECT_TRUE(absl::IsCancelled(status));
  EXPECT_EQ(seen, 5);
}

// As etcd has small ones: within the value that names them, header and all.
TEST_F(BoltReaderTest, ABucketMayLieInAValue) {
  std::string bucket;
  PutFixed64(bucket, 0);  // no page
  PutFixed64(bucket, 0);
  PutBoltPageHeader({.page = 0, .kind = BoltPageKind::kLeaf, .elements = 1}, bucket);
  PutBoltLeafElement({.position = kBoltElementBytes, .key_bytes = 1, .value_bytes = 2}, bucket);
  bucket += "kvv";
  std::string image;
  for (uint64_t page = 0; page < 2; ++page) {
    PutBoltPageHeader({.page = page, .kind = BoltPageKind::kMeta}, image);
    PutBoltMeta({.page_bytes = 512, .root = 2, .pages = 3, .transaction = 5 - page}, image);
    image.resize((page + 1) * 512);
  }
  PutBoltPageHeader({.page = 2, .kind = BoltPageKind::kLeaf, .elements = 1}, image);
  PutBoltLeafElement({.is_bucket = 1,
                      .position = kBoltElementBytes,
                      .key_bytes = 1,
                      .value_bytes = static_cast<uint32_t>(bucket.size())},
                     image);
  image += "b" + bucket;
  image.resize(3 * 512);
  absl::StatusOr<BoltReader> reader = Open(image);
  ASSERT_TRUE(reader.ok()) << reader.status();
  EXPECT_THAT(*Read(*reader, "b"), ElementsAre(Pair("k", "vv")));
  // One of the first two pages is enough, whatever the size of pages.
  image[20] ^= 1;
  EXPECT_TRUE(Open(image).ok());
  image[512 + 20] ^= 1;
  EXPECT_THAT(ErrorOf(image), HasSubstr("no snapshot of etcd or conclave"));
}

TEST_F(BoltReaderTest, ReadsPagesOfEverySizeUpTo64KiB) {
  for (uint32_t size = 512; size <= 65536; size *= 2) {
    SCOPED_TRACE(size);
    std::string image;
    for (uint64_t page = 0; page < 2; ++page) {
      PutBoltPageHeader({.page = page, .kind = BoltPageKind::kMeta}, image);
      PutBoltMeta({.page_bytes = size, .root = 2, .pages = 4, .transaction = 5 - page}, image);
      image.resize((page + 1) * size);
    }
    PutBoltPageHeader({.page = 2, .kind = BoltPageKind::kLeaf, .elements = 1}, image);
    PutBoltLeafElement(
        {.is_bucket = 1, .position = kBoltElementBytes, .key_bytes = 1, .value_bytes = 16}, image);
    image += "b";
    PutFixed64(image, 3);
    image.resize(size_t{3} * size);
    PutBoltPageHeader({.page = 3, .kind = BoltPageKind::kLeaf, .elements = 1}, image);
    PutBoltLeafElement({.position = kBoltElementBytes, .key_bytes = 1, .value_bytes = 2}, image);
    image += "kvv";
    image.resize(size_t{4} * size);
    absl::StatusOr<BoltReader> reader = Open(image);
    ASSERT_TRUE(reader.ok()) << reader.status();
    EXPECT_THAT(*Read(*reader, "b"), ElementsAre(Pair("k", "vv")));
    image[20] ^= 1;
    EXPECT_TRUE(Open(image).ok()) << "the second meta page is enough";
  }
}

TEST_F(BoltReaderTest, NamesWhatIsDamaged) {
  const std::string whole = Image();
  const uint64_t branch = FindBranch(whole);
  const uint64_t leaf =
      FindPage(whole, [](const auto& header) { return header.kind == BoltPageKind::kLeaf; });
  const auto with = [&whole](uint64_t page, size_t offset, std::string_view bytes) {
    std::string image = whole;
    return image.replace(page * kPage + offset, bytes.size(), bytes);
  };
  const auto number = [](uint64_t value) {
    std::string bytes;
    PutFixed64(bytes, value);
    return bytes;
  };
  EXPECT_THAT(ErrorOf(""), HasSubstr("no snapshot of etcd or conclave"));
  EXPECT_THAT(ErrorOf(std::string(100'000, 'x')), HasSubstr("no snapshot of etcd or conclave"));
  EXPECT_THAT(ErrorOf(whole.substr(0, whole.size() - 1)), HasSubstr("the file is truncated"));
  EXPECT_THAT(ErrorOf(with(leaf, 0, number(99'999))),
              HasSubstr("its own page number, found 99999"));
  EXPECT_THAT(ErrorOf(with(leaf, 8, "\x10")), HasSubstr("a branch or a leaf"));
  EXPECT_THAT(ErrorOf(with(leaf, 10, std::string(2, '\0'))), HasSubstr("at least one element"));
  EXPECT_THAT(ErrorOf(with(leaf, 10, "\xff\xff")), HasSubstr("corrupt: expected"));
  EXPECT_THAT(ErrorOf(with(leaf, 12, "\xff\xff\xff\xff")), HasSubstr("to end within the database"));
  // Keys and values beyond the page, by numbers whose sum would overflow.
  for (const size_t field : {20, 24, 28}) {
    EXPECT_THAT(ErrorOf(with(leaf, field, "\xff\xff\xff\xff")), HasSubstr("corrupt: expected"));
  }
  // Branches that lead back, to nowhere, and twice to the same place.
  EXPECT_THAT(ErrorOf(with(branch, 24, number(branch))), HasSubstr("corrupt: expected"));
  EXPECT_THAT(ErrorOf(with(branch, 24, number(~uint64_t{0}))), HasSubstr("a page from 2 to"));
  EXPECT_THAT(ErrorOf(with(branch, 24, number(1))), HasSubstr("a page from 2 to"));
  const uint64_t first_child = LoadFixed64(whole.data() + branch * kPage + 24);
  EXPECT_THAT(ErrorOf(with(branch, 40, number(first_child))), HasSubstr("ascending order"));
}

}  // namespace
}  // namespace conclave::kv
