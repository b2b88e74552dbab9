// Rehearsals and rolled-back disks that are left on machines, and start at any address and time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/test_scale.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/test_steps.h"

namespace conclave::sim::forming {
namespace {

using ::testing::IsEmpty;
using ::testing::StartsWith;
using Anomalies = std::vector<std::string>;
using Scenario = Anomalies (*)(uint64_t seed);

Anomalies Conclude(FormingWorld& world) {
  Anomalies anomalies = CheckLeftovers(world.history());
  if (!anomalies.empty()) anomalies.push_back(world.LastLines());
  return anomalies;
}

void RunUpTo(FormingWorld& world, Random& random, Duration limit) {
  world.RunFor(Milliseconds(random.Below(ToMilliseconds(limit))));
}

// Replaces the first voter with the machine `standby`, which is not in --join.
void MakeVoterOf(FormingWorld& world, size_t standby) {
  world.machine(standby).Wipe();
  world.machine(standby).Configure() = world.ConfigOf(standby);
  world.machine(standby).Start();
  const uint64_t first = world.machine(0).Describe().member;
  world.machine(0).Retire();
  world.RemoveMember(1, first);
  world.RunFor(Seconds(30));
}

// A rehearsal runs on a standby machine. Its disk later starts on any machine, with the settings of
// that machine or with a --join of its own.
Anomalies LeaveRehearsal(uint64_t seed) {
  Random random(seed);
  FormingWorld world({.seed = seed,
                      .size = random.OneIn(3) ? 5u : 3u,
                      .spares = random.Below(2),
                      .replicas = random.Below(2),
                      .unused = 1});
  Form(world);
  const uint64_t source = world.machine(0).Describe().cluster;
  const size_t standby = world.machines() - 1;
  RestoreAlone(world, standby, world.machine(0).Backup());
  const DiskImage rehearsal = world.machine(standby).TakeImage();
  world.machine(standby).Retire();
  const bool standby_joins = world.options().spares == 0 && random.OneIn(2);
  if (standby_joins) MakeVoterOf(world, standby);

  const size_t target = random.Between(1, standby_joins ? standby : standby - 1);
  const bool source_is_down = random.OneIn(3);
  for (size_t i = 0; source_is_down && i < world.machines(); ++i) world.machine(i).Crash();
  world.machine(target).Clone(rehearsal);
  world.machine(target).Configure().replica = false;
  if (random.OneIn(3)) world.machine(target).Configure().join = {PeerUrlOf(target)};
  RunUpTo(world, random, Seconds(4));
  world.history().rehearsals.push_back(
      {.source = source, .placed = world.Now(), .is_hidden = source_is_down});
  world.machine(target).Start();
  RunUpTo(world, random, Seconds(6));
  world.StartAll();
  world.RunFor(Seconds(20));
  world.history().faults_ended = world.Now();
  world.RunFor(Seconds(10));
  return Conclude(world);
}

// The operator rehearses on a spare, which production lists only in --join.
Anomalies RehearseOnSpare(uint64_t seed) {
  Random random(seed);
  FormingWorld world({.seed = seed, .spares = 1, .one_name = random.OneIn(2)});
  Form(world);
  RunUpTo(world, random, Seconds(2));
  world.history().rehearsals.push_back(
      {.source = world.machine(0).Describe().cluster, .placed = world.Now()});
  StartRestoreAlone(world, 3, world.machine(0).Backup());
  world.RunFor(Seconds(10));
  world.history().faults_ended = world.Now();
  world.RunFor(Seconds(10));
  return Conclude(world);
}

// Returns the key of a write that the member on `machine` has just acknowledged.
uint64_t AwaitWrite(FormingWorld& world, size_t machine) {
  const std::vector<History::Write>& writes = world.history().writes;
  const Instant from = world.Now();
  EXPECT_TRUE(world.RunUntil([&] {
    return writes.back().acknowledged > from &&
           writes.back().member == world.machine(machine).Describe().member;
  }));
  return writes.back().key;
}

// The disks of all voters but one go back to an image. The intact member is down or cut off, and
// returns at any time: with them, after they have served, or after a spare has replaced it.
Anomalies RollBackMajority(uint64_t seed) {
  Random random(seed);
  const bool is_static = random.OneIn(4);
  FormingWorld world({.seed = seed,
                      .size = random.OneIn(4) ? 5u : 3u,
                      .spares = is_static ? 0 : random.Below(2),
                      .short_log = random.OneIn(2),
                      .is_static = is_static});
  Form(world);
  const size_t intact = random.Below(world.options().size);
  std::map<size_t, DiskImage> images;
  for (size_t i = 0; i < world.options().size; ++i) {
    if (i != intact) images.emplace(i, world.machine(i).TakeImage());
  }
  // If all restart, the elections after the images and after the rollback have the same term.
  if (random.OneIn(2)) world.machine(intact).Kill();
  world.StartAll();
  world.RunFor(Seconds(5));
  const uint64_t key = AwaitWrite(world, intact);
  world.RunFor(Seconds(1));
  RunUpTo(world, random, Seconds(10));

  const std::vector<void (Machine::*)()> outages = {&Machine::Kill, &Machine::Crash,
                                                    &Machine::Heal};
  (world.machine(intact).*outages[random.Below(outages.size())])();
  world.Partition({intact});
  for (const auto& [machine, image] : images) world.machine(machine).RollBack(image);
  const Instant rolled_back = world.Now();
  for (const auto& [machine, image] : images) world.machine(machine).Start();
  RunUpTo(world, random, random.OneIn(3) ? Seconds(3) : Seconds(40));
  world.HealLinks();
  world.StartAll();
  world.RunFor(Seconds(10));
  // A member that was replaced meanwhile votes again, and so no longer needs its old data.
  const size_t seats = world.options().size + world.options().spares;
  if (!is_static) world.Resize(images.begin()->first, seats);
  world.RunFor(Seconds(20));
  world.history().faults_ended = world.Now();
  world.RunFor(Seconds(5));
  world.history().rollbacks.push_back(
      {.at = rolled_back, .key = key, .is_kept = world.machine(intact).Keeps(key)});
  return Conclude(world);
}

// The only writes since the images are those of the last moments before all members are killed.
// Without marks, the intact member has proof only if the majority uses the same term again. Returns
// nothing if it has no proof.
std::optional<Anomalies> RollBackRightAfterAWrite(uint64_t seed, bool has_marks) {
  Random random(seed);
  FormingWorld world({.seed = seed, .is_static = random.OneIn(4)});
  Form(world);
  const size_t intact = random.Below(3);
  std::map<size_t, DiskImage> images;
  for (size_t i = 0; i < 3; ++i) {
    world.machine(i).Kill();
    if (i != intact) images.emplace(i, world.machine(i).TakeImage());
  }
  world.StartAll();
  const uint64_t key = AwaitWrite(world, intact);
  world.RunFor(Milliseconds(random.Between(30, 100)));

  const uint64_t term = world.machine(intact).Describe().term;
  world.machine(intact).Kill();
  if (!has_marks) world.machine(intact).LoseMarks();
  for (const auto& [machine, image] : images) world.machine(machine).RollBack(image);
  const Instant rolled_back = world.Now();
  for (const auto& [machine, image] : images) world.machine(machine).Start();
  // Either its hello shows the fork, or it is already connected when the majority first writes.
  const size_t other = images.begin()->first;
  if (random.OneIn(2)) AwaitWrite(world, other);
  world.StartAll();
  world.RunFor(Seconds(20));
  if (!has_marks && world.machine(other).Describe().term != term) return std::nullopt;
  world.history().faults_ended = world.Now();
  world.RunFor(Seconds(5));
  world.history().rollbacks.push_back(
      {.at = rolled_back, .key = key, .is_kept = world.machine(intact).Keeps(key)});
  return Conclude(world);
}

Anomalies RollBackAfterEarlyKill(uint64_t seed) {
  return RollBackRightAfterAWrite(seed, /*has_marks=*/true).value();
}

void RunSeeds(Scenario scenario, uint64_t first, uint64_t count) {
  for (uint64_t seed = first; seed < first + count; ++seed) {
    ASSERT_THAT(scenario(seed), IsEmpty()) << "seed " << seed;
  }
}

// Returns the first anomaly that the mutant causes.
std::string FirstAnomaly(SeededBug bug, Scenario scenario) {
  const WithSeededBug with(bug);
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    if (const Anomalies anomalies = scenario(seed); !anomalies.empty()) return anomalies.front();
  }
  return "";
}

TEST(LeftoversTest, AnOldRehearsalStopsNoSourceAndServesAtNoneOfItsAddresses) {
  RunSeeds(LeaveRehearsal, 1, 12);
}
TEST(LeftoversTest, ARehearsalOnASpareWaits) { RunSeeds(RehearseOnSpare, 1, 4); }
TEST(LeftoversTest, TheIntactMemberKeepsItsWritesAndDisturbsNoRolledBackMajority) {
  RunSeeds(RollBackMajority, 1, 12);
}

TEST(LeftoversTest, AnIntactMemberThatWasKilledRightAfterAWriteKeepsIt) {
  RunSeeds(RollBackAfterEarlyKill, 365, 12);  // in 372, the majority has another term
}

TEST(LeftoversTest, AnIntactMemberWithoutMarksKeepsItsWritesOfATermThatIsUsedAgain) {
  size_t reused = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    const std::optional<Anomalies> anomalies = RollBackRightAfterAWrite(seed, /*has_marks=*/false);
    if (!anomalies.has_value()) continue;
    ++reused;
    EXPECT_THAT(*anomalies, IsEmpty()) << "seed " << seed;
  }
  EXPECT_GE(reused, 10U);
}

TEST(LeftoversTest, AMemberThatMissedARemovalGoesByTheListOfItsPeer) {
  FormingWorld world({.size = 5});
  Form(world);
  const conclavepb::ClusterHistory backup = world.machine(1).Backup();
  world.machine(0).Kill();
  const uint64_t retired = world.machine(4).Describe().member;
  world.machine(4).Retire();
  world.RunFor(Seconds(10));
  world.RemoveMember(1, retired);
  ASSERT_TRUE(world.RunUntil([&] { return !world.Voters().contains(retired); }));
  for (const size_t index : {2, 3}) world.machine(index).Kill();
  world.RunFor(Seconds(5));
  world.Partition({4});
  RestoreAlone(world, 4, backup);
  world.HealLinks();
  world.machine(0).Start();
  world.RunFor(Seconds(10));
  world.machine(2).Start();
  AwaitServing(world, 0);
}

TEST(LeftoversFull, Rehearsals) { RunSeeds(LeaveRehearsal, 13, Scaled(400)); }
TEST(LeftoversFull, Rollbacks) { RunSeeds(RollBackMajority, 13, Scaled(400)); }
TEST(LeftoversFull, EarlyKills) { RunSeeds(RollBackAfterEarlyKill, 13, Scaled(400)); }

TEST(LeftoversTest, TheCheckerFindsRehearsalsThatStopTheirSource) {
  for (const SeededBug bug : {SeededBug::kRehearsalReplaces, SeededBug::kLaterAddressCounts}) {
    EXPECT_THAT(FirstAnomaly(bug, LeaveRehearsal), StartsWith("stopped source"));
  }
}

TEST(LeftoversTest, TheCheckerFindsRehearsalsThatServeAtAnAddressOfTheirSource) {
  EXPECT_THAT(FirstAnomaly(SeededBug::kJoinNotWatched, RehearseOnSpare), StartsWith("stray write"));
  EXPECT_THAT(FirstAnomaly(SeededBug::kClaimedAddressUsed, LeaveRehearsal),
              StartsWith("stray write"));
}

TEST(LeftoversTest, TheCheckerFindsAnIntactMemberThatLosesItsWrites) {
  for (const SeededBug bug : {SeededBug::kContradictionIgnored, SeededBug::kEqualTermsTrusted,
                              SeededBug::kContradictedCopyDeleted}) {
    EXPECT_THAT(FirstAnomaly(bug, RollBackMajority),
                testing::AnyOf(StartsWith("erased write"), StartsWith("lost write")));
  }
}

}  // namespace
}  // namespace conclave::sim::forming
