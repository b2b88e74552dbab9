// Reads one after another are few for the system, whoever else reads meanwhile, and all get what
// the file holds.
#include "kvstore/engine/read_ahead.h"

#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <vector>

#include "base/random.h"

namespace conclave::kv {
namespace {

constexpr size_t kBlock = 4'000;

// Only to be read, and counts how often it is.
class CountedFile : public File {
 public:
  explicit CountedFile(std::string content) : content_(std::move(content)) {}

  absl::StatusOr<size_t> ReadInto(uint64_t offset, size_t size, char* out) override {
    ++reads_;
    if (fails_) return absl::UnavailableError("no such sector");
    const std::string_view rest = std::string_view(content_).substr(offset, size);
    std::memcpy(out, rest.data(), rest.size());
    return rest.size();
  }
  absl::Status WriteAt(uint64_t, std::string_view) override { return Unexpected(); }
  absl::Status Sync() override { return Unexpected(); }
  absl::Status WriteBack(uint64_t, uint64_t) override { return Unexpected(); }
  void WriteAndSync(uint64_t, std::shared_ptr<const std::string>, Executor*, SyncDone) override {
    std::abort();
  }
  absl::StatusOr<uint64_t> Size() override { return content_.size(); }
  absl::Status Truncate(uint64_t) override { return Unexpected(); }

  const std::string& content() const { return content_; }
  void Fail(bool on) { fails_ = on; }
  int TakeReads() { return std::exchange(reads_, 0); }

 private:
  static absl::Status Unexpected() { return absl::UnimplementedError("only to be read"); }

  const std::string content_;
  int reads_ = 0;
  bool fails_ = false;
};

std::string RandomBytes(size_t size, uint64_t seed) {
  Random random(seed);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.Below(256));
  return bytes;
}

class ReadAheadTest : public ::testing::Test {
 protected:
  struct Table {
    Table(ReadAhead* ahead, uint64_t seed) : file(RandomBytes(200'000, seed)), reader(ahead) {}
    CountedFile file;
    ReadAhead::Reader reader;
  };

  static void ExpectRead(Table& table, uint64_t offset, size_t size) {
    std::string out(size, '?');
    const absl::StatusOr<size_t> read = table.reader.Read(table.file, offset, size, out.data());
    ASSERT_TRUE(read.ok()) << read.status();
    out.resize(*read);
    ASSERT_EQ(out, table.file.content().substr(offset, size));
  }

  ReadAhead ahead_;
};

TEST_F(ReadAheadTest, BlocksInOrderComeManyAtATime) {
  Table table(&ahead_, 1);
  for (uint64_t at = 0; at < 200'000; at += kBlock) ExpectRead(table, at, kBlock);
  EXPECT_LE(table.file.TakeReads(), 2 + 200'000 / 28'000);
}

TEST_F(ReadAheadTest, BlocksAnywhereAreReadAlone) {
  Table table(&ahead_, 1);
  for (int i = 20; i-- > 0;) ExpectRead(table, 2 * i * kBlock, kBlock);
  EXPECT_EQ(table.file.TakeReads(), 20);
}

TEST_F(ReadAheadTest, SeveralReadOnByTurns) {
  std::vector<std::unique_ptr<Table>> tables;
  for (int i = 0; i < 4; ++i) tables.push_back(std::make_unique<Table>(&ahead_, i));
  for (int block = 0; block < 50; ++block) {
    for (const std::unique_ptr<Table>& table : tables) ExpectRead(*table, block * kBlock, kBlock);
    if (block % 5 == 4) ExpectRead(*tables[0], block * 997, 100);  // somebody else, anywhere
  }
  for (const std::unique_ptr<Table>& table : tables) {
    EXPECT_LE(table->file.TakeReads(), table == tables[0] ? 20 : 10);
  }
}

TEST_F(ReadAheadTest, WhatIsLargeOrAtTheEndIsThereAsItIs) {
  Table table(&ahead_, 1);
  ExpectRead(table, 0, 100'000);
  ExpectRead(table, 100'000, 99'000);
  ExpectRead(table, 199'000, 500);
  ExpectRead(table, 199'500, 5'000);
  ExpectRead(table, 200'000, 10);
}

TEST_F(ReadAheadTest, AFailureIsToldAndNothingIsKeptOfIt) {
  Table table(&ahead_, 1);
  ExpectRead(table, 0, kBlock);
  table.file.Fail(true);
  std::string out(kBlock, '?');
  EXPECT_FALSE(table.reader.Read(table.file, kBlock, kBlock, out.data()).ok());
  table.file.Fail(false);
  ExpectRead(table, kBlock, kBlock);
}

}  // namespace
}  // namespace conclave::kv
