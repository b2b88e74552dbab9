// A disk that fails a sync once. The kernel takes what it could not write for written: the next
// process reads it, no later sync brings it to the disk, and it is gone with the power. Whichever
// sync it is, of a write, of a new segment or of a start, nothing is lost that anybody counts on.
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "base/random.h"
#include "raft/wal/testing/wal_workload.h"

namespace conclave::raft {
namespace {

using Operation = MemoryFileSystem::Operation;

constexpr int kNever = -1;

class FailedSyncTest : public ::testing::Test {
 protected:
  // The sync after `count` more fails, and its process ends.
  static void FailSyncAfter(WalWorld& world, int count, bool* failed) {
    *failed = false;
    world.fs.SetFault(
        [&world, count, failed](Operation operation, const std::string& path) mutable {
          if (*failed) return absl::UnavailableError("the process has ended");
          if (operation != Operation::kSync || count < 0 || count-- > 0) return absl::OkStatus();
          *failed = true;
          world.fs.FailSync(path);
          world.fs.HoldSyncs(true);  // what the dead process still asks for waits for ever
          world.fs.HoldBackground(true);
          world.fs.KillProcess();
          return absl::InternalError("input/output error");
        });
  }
  static void EndProcess(WalWorld& world) {
    world.fs.SetFault(nullptr);
    world.fs.HoldSyncs(false);
    world.fs.HoldBackground(false);
    world.wal.reset();
    world.fs.KillProcess();
  }

  // One life in which sync `in_life` fails, then a start in which sync `in_start` does, then one
  // that goes on with what it finds until the power goes. False if there are not so many syncs.
  static bool Survives(uint64_t seed, int in_life, int in_start) {
    Random random(seed);
    WalWorld world(1024);
    WalWorkload workload(&world, &random);
    world.Start();
    bool failed = false;
    FailSyncAfter(world, in_life, &failed);
    for (int step = 0; step < 60 && !failed; ++step) workload.Step();
    bool all = failed;
    EndProcess(world);
    if (in_start != kNever) {
      FailSyncAfter(world, in_start, &failed);
      const bool started = world.Open().ok();
      EXPECT_EQ(started, !failed);
      all = all && failed;
      EndProcess(world);
    }
    GoOn(world, workload);
    return all;
  }

  static void GoOn(WalWorld& world, const WalWorkload& workload) {
    ASSERT_TRUE(world.Open().ok());
    Model model = ModelOf(world.contents);
    ASSERT_TRUE(workload.Explains(model));
    for (int writes = 0; writes < 3; ++writes) {
      const uint64_t next = model.last_index().value() + 1;
      const AppendTask task = TaskOf(Entries(next, next, 1'000'000));
      model.Append(task);
      world.Write(task);
    }
    ASSERT_EQ(world.durable, 3u);
    world.fs.CrashAndLose();
    ASSERT_TRUE(world.Open().ok());
    ASSERT_EQ(ModelOf(world.contents), model);
  }
};

TEST_F(FailedSyncTest, AnySyncOfALifeMayFail) {
  int tried = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    for (int in_life = 0; Survives(seed, in_life, kNever); ++in_life) {
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", sync " << in_life;
      ++tried;
    }
  }
  EXPECT_GT(tried, 400);
}

TEST_F(FailedSyncTest, AndAnyOfTheNextStart) {
  int tried = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    for (int in_life = 0; Survives(seed, in_life, kNever); ++in_life) {
      for (int in_start = 0; Survives(seed, in_life, in_start); ++in_start) {
        ASSERT_FALSE(HasFailure()) << "seed " << seed << ", syncs " << in_life << ", " << in_start;
        ++tried;
      }
    }
  }
  EXPECT_GT(tried, 200);
}

// Two records in one write, of which the first is damaged: both are cut off. The second was whole,
// and new records may come to end where it begins.
TEST_F(FailedSyncTest, WhatWasCutOffStaysAway) {
  for (int in_start = 0; in_start < 4; ++in_start) {
    WalWorld world;
    world.Start();
    Model model;
    model.Append(TaskOf(Entries(1, 2, 1)));
    world.Write(TaskOf(Entries(1, 2, 1)));
    world.fs.HoldSyncs(true);
    world.Append(TaskOf(HardState{Term(1), NodeId(1)}));
    model.Append(TaskOf(HardState{Term(1), NodeId(1)}));
    world.Append(TaskOf(Entries(3, 3, 1)));
    world.Append(TaskOf(Entries(4, 4, 1)));
    world.fs.HoldSyncs(false);
    world.fs.ReleaseSync();
    world.lane->RunPosted();
    ASSERT_EQ(world.durable, 4u);
    EndProcess(world);
    const std::string content = world.fs.Contents(world.path(1));
    world.fs.FlipBits(world.path(1), content.find("payload-3"), 1);

    bool failed = false;
    FailSyncAfter(world, in_start, &failed);
    const bool started = world.Open().ok();
    EXPECT_EQ(started, !failed);
    EXPECT_EQ(failed, in_start < 3) << "of the cut, of its last byte, and of all";
    EndProcess(world);
    ASSERT_TRUE(world.Open().ok());
    ASSERT_EQ(ModelOf(world.contents), model);
    world.Write(TaskOf(Entries(3, 3, 9)));  // as long as what was there
    model.Append(TaskOf(Entries(3, 3, 9)));
    world.fs.CrashAndLose();
    ASSERT_TRUE(world.Open().ok());
    EXPECT_EQ(ModelOf(world.contents), model) << "failed sync " << in_start;
  }
}

}  // namespace
}  // namespace conclave::raft
