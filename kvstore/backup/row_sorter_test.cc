#include "kvstore/backup/row_sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "base/random.h"

namespace conclave::kv {
namespace {

using SortedRows = std::vector<std::pair<std::string, std::string>>;

// Keys repeat, share long prefixes, and end in zero bytes. Some rows exceed the sorter's memory.
SortedRows AddRandomRows(RowSorter& sorter, Random& random, int count) {
  SortedRows rows;
  for (int i = 0; i < count; ++i) {
    std::string key = "common/prefix/";
    for (uint64_t size = random.Below(12); size > 0; --size) key += "\0\1\xff"[random.Below(3)];
    const std::string tail(random.OneIn(100) ? 20'000 : random.Below(30), 'v');
    sorter.Add(key, std::to_string(i), tail);
    rows.emplace_back(key, std::to_string(i) + tail);
  }
  std::ranges::stable_sort(rows, {}, &SortedRows::value_type::first);
  return rows;
}

SortedRows TakeRows(RowSorter& sorter) {
  SortedRows rows;
  for (sorter.Sort(); sorter.Valid(); sorter.Next())
    rows.emplace_back(sorter.key(), sorter.value());
  return rows;
}

TEST(RowSorterTest, SortsStablyInMemoryAndOnDisk) {
  Random random(1);
  for (const size_t memory_bytes : {1, 5000, 4 << 20}) {
    for (const int count : {0, 1, 2000}) {
      MemoryFileSystem fs;
      RowSorter sorter(*fs.Open("/runs", OpenMode::kMustNotExist), memory_bytes);
      const SortedRows expected = AddRandomRows(sorter, random, count);
      EXPECT_TRUE(TakeRows(sorter) == expected) << count << " rows in " << memory_bytes;
      EXPECT_TRUE(sorter.status().ok());
      EXPECT_EQ(ReadFile(fs, "/runs")->empty(),
                count == 0 || memory_bytes == 4 << 20 || (count == 1 && memory_bytes == 5000));
    }
  }
}

TEST(RowSorterTest, ReportsAFullDiskAndAChangedFile) {
  for (const bool is_full : {true, false}) {
    MemoryFileSystem disk;
    LockedFileSystem fs(&disk);
    RowSorter sorter(*fs.Open("/runs", OpenMode::kMustNotExist), 5000);
    if (is_full) disk.SetFault([](auto, auto) { return absl::ResourceExhaustedError("full"); });
    Random random(1);
    AddRandomRows(sorter, random, 500);
    if (!is_full) {
      ASSERT_TRUE((*fs.Open("/runs", OpenMode::kMustExist))->WriteAt(9, "x").ok());
    }
    TakeRows(sorter);
    EXPECT_EQ(sorter.status().code(),
              is_full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kDataLoss);
  }
}

}  // namespace
}  // namespace conclave::kv
