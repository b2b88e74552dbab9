// Blocks of the log that the disk cannot read: damage like any other where a later record vouches
// for it, no loss after the log's end, and never taken for an unfinished write, since many writes
// share a block.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "raft/wal/segment_scan.h"
#include "raft/wal/testing/wal_stored_log.h"

namespace conclave::raft {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kBlock = MemoryFileContent::kBlockBytes;
constexpr size_t kSegmentBytes = 8 * kBlock;

std::string Record(uint64_t offset, uint64_t write_start, std::string_view payload) {
  std::string bytes;
  RecordWriter writer(bytes);
  bytes += payload;
  writer.Finish(RecordType::kBatch, /*id_sum=*/5, offset, write_start);
  return bytes;
}

TEST(UnreadableScanTest, ARecordThatReachesIntoItIsDamaged) {
  const std::string first = Record(0, 0, std::string(100, 'a'));
  const std::string second = Record(first.size(), first.size(), std::string(100, 'b'));
  const uint64_t end = first.size() + second.size();
  std::string segment = first + second + std::string(2000, '\0');
  struct Case {
    FileRange unreadable;
    bool damaged;
  };
  const Case cases[] = {
      {{end, end + 8}, true},  // there may have been a third one
      {{end + kRecordHeaderBytes, end + 500}, false},
      {{end - 8, end}, true},
      {{first.size(), first.size() + 8}, true},
  };
  for (const Case& each : cases) {
    std::string read = segment;
    const auto [begin, range_end] = each.unreadable;
    read.replace(begin, range_end - begin, range_end - begin, '\0');
    const SegmentScan scan = ScanSegment(read, 5, 0, {&each.unreadable, 1});
    ASSERT_EQ(scan.damages.size(), each.damaged ? 1u : 0u) << begin;
    EXPECT_EQ(scan.end_lost, each.damaged);
    EXPECT_TRUE(!each.damaged || scan.damages[0].unreadable);
    // What lies after the end of a segment that is told by the next one does not matter.
    if (begin < end) continue;
    const std::string_view told = std::string_view(read).substr(0, end);
    EXPECT_TRUE(ScanSegment(told, 5, end, {&each.unreadable, 1}).damages.empty());
  }
}

TEST(WalUnreadableTest, EveryBlock) {
  StoredLog log(kSegmentBytes);
  log.Write(TaskOf(HardState{Term(1), NodeId(2)}));
  for (int i = 0; i < 400; ++i) log.WriteNext(1);
  std::map<Verdict, int> verdicts;
  for (const uint64_t segment : log.segments()) {
    const size_t size = log.Image()->Contents(log.path(segment)).size();
    for (uint64_t offset = 0; offset < size; offset += kBlock) {
      SCOPED_TRACE(::testing::Message() << "segment " << segment << " offset " << offset);
      const std::unique_ptr<MemoryFileSystem> image = log.Image();
      image->MakeUnreadable(log.path(segment), offset);
      const Verdict verdict = log.Judge(*image);
      ++verdicts[verdict];
      ASSERT_NE(verdict, Verdict::kWrong) << log.why();
    }
  }
  EXPECT_EQ(verdicts[Verdict::kTornTail], 0);
  EXPECT_GE(verdicts[Verdict::kIncomplete], 8);
  EXPECT_GE(verdicts[Verdict::kExact], 4);
  EXPECT_GE(verdicts[Verdict::kRefused], 1);
}

class UnreadableLogTest : public ::testing::Test {
 protected:
  UnreadableLogTest() : world_(kSegmentBytes) { world_.Start(); }

  void WriteNext(size_t bytes) {
    const uint64_t next = model_.last_index().value() + 1;
    const AppendTask task = TaskOf(Entries(next, next, 1, std::string(bytes, 'x')));
    model_.Append(task);
    world_.Write(task);
  }

  WalWorld world_;
  Model model_;
};

TEST_F(UnreadableLogTest, WhereTheLogEndsItIsRefusedByName) {
  for (int i = 0; i < 10; ++i) WriteNext(100);
  world_.fs.KillProcess();
  world_.fs.MakeUnreadable(world_.path(1), 0);
  const absl::Status status = world_.Open();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_THAT(std::string(MessageOf(status)),
              HasSubstr(world_.path(1) + ": corrupt at offset 0: no valid segment header; "
                                         "disk read error"));
}

// Else the log could not be written there: the kernel reads a block before it writes a part of it.
TEST_F(UnreadableLogTest, AfterTheEndItIsMendedAndWritten) {
  WriteNext(100);
  world_.fs.KillProcess();
  for (uint64_t block = 1; block < 4; ++block) {
    world_.fs.MakeUnreadable(world_.path(1), block * kBlock);
  }
  ASSERT_TRUE(world_.Open().ok());
  ASSERT_EQ(ModelOf(world_.contents), model_);
  EXPECT_EQ(world_.contents.damage, "");
  for (int i = 0; i < 20; ++i) WriteNext(900);
  EXPECT_EQ(world_.durable, 21u);
  world_.fs.CrashAndLose();
  ASSERT_TRUE(world_.Open().ok());
  EXPECT_EQ(ModelOf(world_.contents), model_);
}

// Likewise, so the file is not kept to become another segment.
TEST_F(UnreadableLogTest, ASegmentWithABadBlockIsNotRecycled) {
  for (const bool bad : {false, true}) {
    WalWorld world(kSegmentBytes);
    world.Start();
    for (uint64_t i = 1; i <= 40; ++i)
      world.Write(TaskOf(Entries(i, i, 1, std::string(1000, 'x'))));
    ASSERT_TRUE(world.fs.Exists(world.path(2)));
    world.fs.KillProcess();
    if (bad) world.fs.MakeUnreadable(world.path(1), 2 * kBlock);
    ASSERT_TRUE(world.Open().ok());
    EXPECT_EQ(world.contents.lost_through > LogIndex(0), bad);
    AppendTask reset = ResetTo(50, 2);
    reset.complete = true;
    world.Write(reset);
    EXPECT_FALSE(world.fs.Exists(world.path(1)));
    EXPECT_EQ(world.fs.Exists(FreePath(world.options.directory, 1)), !bad);
  }
}

}  // namespace
}  // namespace conclave::raft
