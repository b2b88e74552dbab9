// Machines that return after their cluster was restored, recovered or formed again without them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "base/test_scale.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/test_steps.h"

namespace conclave::sim::forming {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;
using ::testing::StartsWith;

// A call that began during a partition times out, and the next one finds the successor.
constexpr Duration kNoticeWithin = Seconds(6);

std::vector<std::string> AnomaliesOf(FormingWorld& world) {
  for (size_t i = 0; i < world.machines(); ++i) {
    world.history().nodes.push_back(world.machine(i).Describe());
    world.history().nodes.back().histories = world.machine(i).Histories();
  }
  return CheckRecoveries(world.history());
}

enum class Way : uint8_t { kRecover, kForceNewCluster, kRestore, kRestoreTwice };
constexpr Way kWays[] = {Way::kRecover, Way::kForceNewCluster, Way::kRestore, Way::kRestoreTwice};

// All voters but one lose power or are cut off, and return after the operator has replaced them.
std::vector<std::string> ReturnAfter(Way way, uint64_t seed) {
  Random random(seed);
  const size_t size = random.OneIn(3) ? 5 : 3;
  const bool is_static = way == Way::kForceNewCluster;
  FormingWorld world({.seed = seed,
                      .size = size,
                      .replicas = is_static ? 0 : random.Below(2),
                      .wal_dir = random.OneIn(2),
                      .short_log = random.OneIn(2),
                      .is_static = is_static});
  Form(world);
  world.network().set_options({.delay_max = Milliseconds(random.Between(1, 50))});
  const size_t survivor = random.Below(size);
  const bool partitioned = random.OneIn(2);
  std::set<size_t> lost;
  std::set<uint64_t> replaced;
  for (size_t i = 0; i < size; ++i) {
    if (i == survivor) continue;
    lost.insert(i);
    replaced.insert(world.machine(i).Describe().member);
    if (!partitioned) world.machine(i).Crash();
  }
  world.Partition(lost);
  world.RunFor(Seconds(3));
  if (way == Way::kRecover || is_static) {
    world.machine(survivor).Recover();
    AwaitServing(world, survivor);
  } else {
    RestoreAlone(world, survivor, world.machine(survivor).Backup());
    if (way == Way::kRestoreTwice) RestoreAlone(world, survivor, world.machine(survivor).Backup());
  }
  world.HealLinks();
  world.history().recoveries.push_back(
      {replaced, world.Now() + (partitioned ? kNoticeWithin : Duration())});
  world.StartAll();
  world.RunFor(Seconds(30));
  std::vector<std::string> stalled;
  if (!world.machine(survivor).leading()) stalled.emplace_back("the successor has stopped");
  const uint64_t cluster = world.machine(survivor).Describe().cluster;
  if (world.machines() > size && world.machine(size).Describe().cluster != cluster) {
    stalled.emplace_back("the replica has not followed");
  }
  // They stay out even if the successor is down when they start again.
  world.machine(survivor).Kill();
  for (const size_t index : lost) world.machine(index).Crash();
  for (const size_t index : lost) world.machine(index).Start();
  world.RunFor(Seconds(10));
  std::vector<std::string> anomalies = AnomaliesOf(world);
  anomalies.insert(anomalies.end(), stalled.begin(), stalled.end());
  if (!anomalies.empty()) anomalies.push_back(world.LastLines());
  return anomalies;
}

void RunRecoverySeeds(uint64_t first, uint64_t count) {
  for (uint64_t seed = first; seed < first + count; ++seed) {
    for (const Way way : kWays) {
      ASSERT_THAT(ReturnAfter(way, seed), IsEmpty())
          << "seed " << seed << ", way " << static_cast<int>(way);
    }
  }
}

TEST(RecoveryTest, OldVotersStopAndReplicasFollow) { RunRecoverySeeds(1001, 8); }
TEST(RecoveryFull, OldVotersStopAndReplicasFollow) { RunRecoverySeeds(1009, Scaled(200)); }

TEST(RecoveryTest, TheCheckerFindsVotersThatIgnoreTheirSuccessor) {
  const WithSeededBug with(SeededBug::kSuccessorIgnored);
  for (const Way way : kWays) {
    EXPECT_THAT(ReturnAfter(way, 1), Contains(StartsWith("superseded write")));
  }
}

// Runs `faults` without the mutant and with it.
void ExpectErasureFound(SeededBug bug, const FormingOptions& options,
                        void (*faults)(FormingWorld& world)) {
  for (const SeededBug seeded : {SeededBug::kNone, bug}) {
    const WithSeededBug with(seeded);
    FormingWorld world(options);
    Form(world);
    faults(world);
    if (seeded == bug) {
      EXPECT_THAT(AnomaliesOf(world), Contains(StartsWith("erased history"))) << world.LastLines();
    } else {
      EXPECT_THAT(AnomaliesOf(world), IsEmpty()) << world.LastLines();
    }
  }
}

TEST(RecoveryTest, AnEmptyMajorityDoesNotOverwriteTheSurvivor) {
  const auto faults = [](FormingWorld& world) {
    world.machine(0).Crash();
    for (const size_t index : {1, 2}) world.machine(index).Wipe();
    // The new cluster gets a higher term and a longer log.
    for (int restarts = 0; restarts < 4; ++restarts) {
      for (const size_t index : {1, 2}) world.machine(index).Kill();
      for (const size_t index : {1, 2}) world.machine(index).Start();
      world.RunFor(Seconds(20));
    }
    world.machine(0).Start();
    world.RunFor(Seconds(20));
  };
  ExpectErasureFound(SeededBug::kHistoriesNotCompared, {.short_log = true, .is_static = true},
                     faults);
}

TEST(RecoveryTest, AReplicaKeepsEveryHistoryThatItHasFollowed) {
  const auto faults = [](FormingWorld& world) {
    const conclavepb::ClusterHistory backup = world.machine(0).Backup();
    for (int restores = 0; restores < 3; ++restores) {
      RestoreAlone(world, 0, backup);
      world.RunFor(Seconds(20));
      EXPECT_EQ(world.machine(1).Describe().cluster, world.machine(0).Describe().cluster);
    }
  };
  ExpectErasureFound(SeededBug::kOtherHistoryDeleted, {.size = 1, .replicas = 1, .wal_dir = true},
                     faults);
}

// The spare's address is in --join, but it is no member's.
TEST(RecoveryTest, ARehearsalOnASpareDoesNotStopProduction) {
  FormingWorld world({.spares = 1});
  Form(world);
  ASSERT_TRUE(world.machine(3).waiting());
  world.Partition({3});
  RestoreAlone(world, 3, world.machine(0).Backup());
  world.HealLinks();
  for (const size_t index : {0, 1, 2}) world.machine(index).Crash();
  world.StartAll();
  world.RunFor(Seconds(20));
  for (const size_t index : {0, 1, 2, 3}) EXPECT_TRUE(world.machine(index).serving());
}

TEST(RecoveryTest, AWipedMemberDoesNotElectALaggingOne) {
  for (const SeededBug bug : {SeededBug::kNone, SeededBug::kShortLogAccepted}) {
    const WithSeededBug with(bug);
    FormingWorld world({.is_static = true});
    Form(world);
    world.machine(2).Crash();
    world.RunFor(Seconds(10));
    world.machine(0).Kill();
    world.machine(1).Wipe();
    for (const size_t index : {1, 2}) world.machine(index).Start();
    world.RunFor(Seconds(20));
    EXPECT_EQ(::testing::Value(Check(world.history()), Contains(StartsWith("lost write"))),
              bug != SeededBug::kNone);
  }
}

}  // namespace
}  // namespace conclave::sim::forming
