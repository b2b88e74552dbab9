#include "kvstore/engine/value_collector.h"

#include <gtest/gtest.h>

#include <vector>

namespace conclave::kv {
namespace {

FileSpan Choose(const std::vector<FileUsage>& files, bool space_is_short = false) {
  return ChooseFilesToCollect(files, 100, space_is_short);
}

TEST(ValueCollectorTest, LeavesFilesAloneWhileLittleIsDeadInAll) {
  EXPECT_EQ(Choose({}), FileSpan());
  EXPECT_EQ(Choose({{100, 70}}), FileSpan());
  EXPECT_EQ(Choose({{1, 99}, {100, 0}, {100, 0}}), FileSpan());
}

TEST(ValueCollectorTest, AcceptsFewerDeadBytesWhileSpaceIsShort) {
  EXPECT_EQ(Choose({{100, 10}}, /*space_is_short=*/true), FileSpan());
  EXPECT_EQ(Choose({{100, 11}}, /*space_is_short=*/true), (FileSpan{0, 1}));
}

TEST(ValueCollectorTest, TakesFilesWithoutLiveValuesFirst) {
  EXPECT_EQ(Choose({{1, 99}, {0, 5}, {0, 5}, {100, 0}, {0, 5}}), (FileSpan{1, 3}));
}

TEST(ValueCollectorTest, TakesTheWorstFileWithTheWastefulNeighboursThatFit) {
  EXPECT_EQ(Choose({{100, 71}}), (FileSpan{0, 1}));
  EXPECT_EQ(Choose({{5, 0}, {30, 70}, {10, 90}, {40, 60}, {40, 60}}), (FileSpan{1, 4}));
}

TEST(ValueCollectorTest, MergesEightSmallFilesInARow) {
  std::vector<FileUsage> files(8, {5, 0});
  files.front().live_bytes = 100;
  EXPECT_EQ(Choose(files), FileSpan());
  files.push_back({5, 0});
  EXPECT_EQ(Choose(files), (FileSpan{1, 9}));
}

TEST(ValueCollectorTest, DoesNotRecopyALargeFileForItsSmallNeighbours) {
  std::vector<FileUsage> files(8, {1, 0});
  files.front().live_bytes = 30;
  EXPECT_EQ(Choose(files), FileSpan());
  files.push_back({1, 0});
  files.push_back({10, 0});
  EXPECT_EQ(Choose(files), (FileSpan{1, 9}));
}

}  // namespace
}  // namespace conclave::kv
