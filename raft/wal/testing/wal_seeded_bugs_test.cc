// The seeded bugs of resets and of damage, each found by the tests of this folder: a log that was
// not damaged reads as it was written, and no damage makes it say something wrong.
#include <gtest/gtest.h>

#include "base/seeded_bug_table.h"
#include "raft/wal/testing/wal_stored_log.h"

namespace conclave::raft {
namespace {

void FillConflict(StoredLog& log) {
  for (int i = 0; i < 9; ++i) log.WriteNext(1);
  log.Write(ResetTo(5, 3));
  log.WriteUnheard(TaskOf(HardState{Term(3), NodeId(1)}));
}

void FillUnfinishedReset(StoredLog& log) {
  for (int i = 0; i < 9; ++i) log.WriteNext(1);
  log.WriteAndLose(ResetTo(20, 3));
}

struct Case {
  SeededBug bug;
  void (*fill)(StoredLog&);
};

class WalSeededBugTest : public ::testing::TestWithParam<Case> {
 protected:
  ~WalSeededBugTest() override { SetSeededBug(SeededBug::kNone); }

  // Whether any reading is not as it should be.
  static bool MakesMistake(void (*fill)(StoredLog&)) {
    StoredLog log;
    fill(log);
    if (log.Judge(*log.Image()) != Verdict::kExact) return true;
    for (const uint64_t segment : log.segments()) {
      const size_t size = log.Image()->Contents(log.path(segment)).size();
      for (uint64_t offset = 0; offset < size; ++offset) {
        if (!log.LeavesTrace(segment, offset + 1)) continue;
        const std::unique_ptr<MemoryFileSystem> image = log.Image();
        image->FlipBits(log.path(segment), offset, 1);
        if (log.Judge(*image) == Verdict::kWrong) return true;
      }
    }
    return false;
  }
};

TEST_P(WalSeededBugTest, IsFound) {
  EXPECT_FALSE(MakesMistake(GetParam().fill));
  SetSeededBug(GetParam().bug);
  EXPECT_TRUE(MakesMistake(GetParam().fill));
}

// The process that wrote it has ended because the sync failed.
TEST(WalReadBackTest, WhatAStartReadsIsOnTheDiskOnlyIfItIsWrittenAgain) {
  for (const bool trusted : {false, true}) {
    SetSeededBug(trusted ? SeededBug::kReadBackTrusted : SeededBug::kNone);
    WalWorld world;
    world.Start();
    world.Write(TaskOf(HardState{Term(1), NodeId(1)}));
    world.fs.HoldSyncs(true);
    AppendTask task = TaskOf(Entries(1, 2, 2));
    task.hard_state = HardState{Term(2), NodeId(3)};
    world.Append(task);
    world.fs.FailSync(world.path(1));
    world.fs.KillProcess();
    world.fs.HoldSyncs(false);
    ASSERT_TRUE(world.Open().ok());
    ASSERT_EQ(world.contents.hard_state, *task.hard_state) << "it is read all the same";
    ASSERT_EQ(world.contents.entries, task.entries);
    world.fs.CrashAndLose();
    ASSERT_TRUE(world.Open().ok());
    EXPECT_EQ(world.contents.hard_state.term, Term(trusted ? 1 : 2));
    EXPECT_EQ(world.contents.entries.size(), trusted ? 0u : 2u);
  }
  SetSeededBug(SeededBug::kNone);
}

INSTANTIATE_TEST_SUITE_P(All, WalSeededBugTest,
                         ::testing::Values(Case{SeededBug::kResetKeepsConflict, FillConflict},
                                           Case{SeededBug::kDroppedBeforeReset,
                                                FillUnfinishedReset},
                                           Case{SeededBug::kDamageTakenForComplete, FillPlain},
                                           Case{SeededBug::kHardStateBeforeDamage, FillReplaced},
                                           Case{SeededBug::kLossNotKept, FillLost},
                                           Case{SeededBug::kDamagedRecordsSkipped, FillReplaced},
                                           Case{SeededBug::kDamageTakenForTornTail, FillReplaced}),
                         [](const auto& test) {
                           std::string name;
                           for (const SeededBugEntry& entry : SeededBugs()) {
                             if (entry.bug == test.param.bug) name = entry.name;
                           }
                           std::erase(name, '-');
                           return name;
                         });

}  // namespace
}  // namespace conclave::raft
