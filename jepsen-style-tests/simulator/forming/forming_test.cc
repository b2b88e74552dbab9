// Directed cases and seeded random runs of the forming world. Each mutant of forming has a case
// that passes without it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"
#include "jepsen-style-tests/simulator/forming/random_run.h"
#include "raft/base/probe.h"
#include "raft/base/test_scale.h"
#include "raft/base/with_seeded_bug.h"

namespace conclave::sim::forming {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

void Form(FormingWorld& world) {
  world.StartAll();
  ASSERT_TRUE(world.RunUntil([&] { return world.IsComplete(world.options().size); }))
      << world.LastLines();
  world.RunFor(Seconds(6));
}

void WipeAndStart(Machine& machine) {
  machine.Wipe();
  machine.Start();
}

// Runs `faults` without the mutant and with it.
void ExpectMutantFound(SeededBug bug, const FormingOptions& options,
                       void (*faults)(FormingWorld& world), const std::string& anomaly) {
  for (const SeededBug seeded : {SeededBug::kNone, bug}) {
    const WithSeededBug with(seeded);
    FormingWorld world(options);
    faults(world);
    const std::vector<std::string> anomalies = world.Finish();
    if (seeded == bug) {
      EXPECT_THAT(anomalies, Contains(StartsWith(anomaly))) << world.LastLines();
    } else {
      EXPECT_THAT(anomalies, IsEmpty()) << world.LastLines();
    }
  }
}

TEST(FormingTest, EmptyNodesCreateNoClusterWhileTheNodesWithDataAreDown) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    WipeAndStart(world.machine(0));
    for (size_t i = 1; i < world.machines(); ++i) {
      if (!world.machine(i).waiting()) world.machine(i).Kill();
    }
    world.RunFor(Seconds(20));
  };
  ExpectMutantFound(SeededBug::kSilenceCountsAsEmpty, {.spares = 2}, faults, "two clusters");
}

// Machine 2 misses writes. Under its old ID, the empty machine 1 would elect it.
TEST(FormingTest, ANodeThatLostItsDiskDoesNotVoteForAStaleMember) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    world.Partition({2});
    world.RunFor(Seconds(3));
    world.machine(0).Kill();
    WipeAndStart(world.machine(1));
    world.HealLinks();
    world.RunFor(Seconds(20));
  };
  ExpectMutantFound(SeededBug::kMemberIdReused, {}, faults, "lost write");
  ExpectMutantFound(SeededBug::kMemberIdReused, {}, faults, "reused ID");
}

TEST(FormingTest, AFounderAcknowledgesNothingThatOnlyItsDiskHolds) {
  const auto faults = [](FormingWorld& world) {
    world.StartAll();
    world.RunUntil([&] { return !world.Voters().empty(); });
    world.Partition({0});
    world.RunFor(Seconds(5));
    world.machine(0).Wipe();
  };
  ExpectMutantFound(SeededBug::kUnformedClusterServes, {}, faults, "two clusters");
}

TEST(FormingTest, AStoppedVoterStaysWithoutASpare) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    world.machine(1).Kill();
    world.RunFor(3 * kReplaceAfter);
  };
  ExpectMutantFound(SeededBug::kRemovedWithoutSpare, {.replicas = 1}, faults, "membership changed");
}

TEST(FormingTest, SparesRememberTheMembersThatDnsNoLongerLists) {
  FormingWorld world({.spares = 2, .one_name = true});
  Form(world);
  std::set<size_t> with_data;
  for (size_t i = 1; i < world.machines(); ++i) {
    if (!world.machine(i).waiting()) with_data.insert(i);
  }
  world.SetDns(with_data);
  world.Partition(with_data);
  WipeAndStart(world.machine(0));
  world.RunFor(Seconds(30));
  EXPECT_TRUE(world.machine(0).waiting());
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

// The survivor restarts with a store that does not show that the cluster has formed.
TEST(FormingTest, TheLastSurvivorNamesTheRecoveryFlag) {
  FormingWorld world({});
  Form(world);
  world.machine(2).Kill();
  world.machine(0).Wipe();
  world.machine(1).Wipe();
  EXPECT_THAT(world.Finish(), IsEmpty());
  const History::Node survivor = world.machine(2).Describe();
  EXPECT_THAT(world.LastLines(),
              HasSubstr(fmt::format("--recover={:x}:{:x}", survivor.cluster, survivor.member)));
  EXPECT_TRUE(world.machine(0).waiting() && world.machine(1).waiting());
}

TEST(FormingTest, MembersThatAResizeRemovedWaitAsSpares) {
  FormingWorld world({.size = 5});
  Form(world);
  world.Resize(0, 3);
  for (const size_t machine : {3, 4}) {
    world.RunFor(Seconds(1));
    world.RemoveMember(0, world.machine(machine).Describe().member);
  }
  world.RunFor(Seconds(20));
  EXPECT_TRUE(world.IsComplete(3)) << world.LastLines();
  EXPECT_TRUE(world.machine(3).waiting() && world.machine(4).waiting());
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

// Runs the seeds, or only the one in CONCLAVE_FORMING_SEED with its whole trace.
void RunSeeds(uint64_t first, uint64_t count) {
  const char* const replay = std::getenv("CONCLAVE_FORMING_SEED");
  if (replay != nullptr) {
    first = std::stoull(replay);
    count = 1;
  }
  ResetProbes();
  uint64_t healed = 0;
  uint64_t writes = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    FormingOptions options = RandomOptions(seed);
    if (replay != nullptr) options.print = [](std::string_view line) { fmt::print("{}\n", line); };
    FormingWorld world(options);
    RunRandomFaults(world);
    EXPECT_THAT(world.Finish(), IsEmpty()) << "replay with CONCLAVE_FORMING_SEED=" << seed;
    healed += IsHealed(world.history());
    writes += world.history().writes.size();
  }
  fmt::print("{} seeds, {} of them healed, {} acknowledged writes\n", count, healed, writes);
  if (replay != nullptr) return;
  EXPECT_GT(healed, count * 2 / 3) << "too few runs keep a quorum";
  for (const ProbeCount& probe : Probes()) {
    if (!probe.name.starts_with("joiner.") && !probe.name.starts_with("autopilot.")) continue;
    EXPECT_GT(probe.count, 0u) << probe.name;
  }
}

TEST(FormingTest, RandomRunsBreakNoRule) { RunSeeds(1, 200); }
TEST(FormingFull, RandomRunsBreakNoRule) { RunSeeds(1001, Scaled(1000)); }

TEST(FormingTest, TheSameSeedGivesTheSameRun) {
  const auto hash_of = [](uint64_t seed) {
    FormingWorld world(RandomOptions(seed));
    RunRandomFaults(world);
    world.Finish();
    return world.trace_hash();
  };
  for (uint64_t seed = 1; seed <= 5; ++seed) EXPECT_EQ(hash_of(seed), hash_of(seed)) << seed;
}

}  // namespace
}  // namespace conclave::sim::forming
