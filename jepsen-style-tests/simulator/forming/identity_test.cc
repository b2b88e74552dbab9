// Machines that are cloned, renumbered and rolled back, and addresses that another cluster reuses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <set>
#include <vector>

#include "base/test_scale.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/test_steps.h"
#include "kvstore/restored_revision.h"

namespace conclave::sim::forming {
namespace {

using ::testing::IsEmpty;
using Machines = std::vector<size_t>;

// Restarts the machines with this --join. Only with `explicit_url` do they have --advertise-host.
void RestartWithJoin(FormingWorld& world, const Machines& machines, const Machines& join,
                     bool explicit_url = false) {
  for (const size_t index : machines) {
    server::ServerConfig& config = world.machine(index).Configure();
    config.join.clear();
    for (const size_t listed : join) config.join.push_back(PeerUrlOf(listed));
    config.given.erase("advertise-host");
    if (explicit_url) config.given.insert("advertise-host");
    world.machine(index).Start();
  }
}

void Settle(FormingWorld& world) {
  world.RunFor(Seconds(2));
  EXPECT_TRUE(world.RunUntil([&] { return world.IsComplete(world.options().size); }))
      << world.LastLines();
  world.RunFor(Seconds(6));
}

DiskImage ImageOf(FormingWorld& world, size_t index) {
  DiskImage image = world.machine(index).TakeImage();
  world.machine(index).Start();
  Settle(world);
  return image;
}

void RestartInTurn(FormingWorld& world, const Machines& machines) {
  for (const size_t index : machines) {
    world.machine(index).Kill();
    world.RunFor(Seconds(4));
    world.machine(index).Start();
    world.RunFor(Seconds(4));
  }
}

TEST(IdentityTest, ClonesNeverActBesideTheOriginals) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    for (size_t i = 0; i < 3; ++i) world.machine(i + 3).Clone(ImageOf(world, i));
    world.machine(0).Kill();
    RestartWithJoin(world, {3, 4, 5}, {3, 4, 5});
    RestartInTurn(world, {0, 1, 2});
  };
  ExpectMutantFound(SeededBug::kCopyActsAsMember, {.unused = 3}, faults, "reused ID");
}

TEST(IdentityTest, ACopyThatHasSeenTheOriginalNeverTakesItsPlace) {
  FormingWorld world({.unused = 1});
  Form(world);
  world.machine(3).Clone(ImageOf(world, 2));
  world.machine(3).Configure().name = "n2";
  world.machine(3).Start();
  world.RunFor(Seconds(2));
  world.machine(2).Kill();
  RestartInTurn(world, {3});
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

TEST(IdentityTest, ARenumberedMemberWaitsUntilJoinCoversItAndItsOldDiskStaysOut) {
  FormingWorld world({.unused = 1});
  Form(world);
  const std::set<uint64_t> voters = world.Voters();
  world.machine(3).Renumber(world.machine(2));
  RestartWithJoin(world, {3}, {0, 1, 3});
  world.RunFor(Seconds(20));
  EXPECT_EQ(world.machine(3).links(), nullptr);
  RestartWithJoin(world, {0, 1}, {0, 1, 3});
  Settle(world);
  EXPECT_EQ(world.Voters(), voters);

  world.machine(3).Kill();
  RestartWithJoin(world, {2}, {0, 1, 2}, /*explicit_url=*/true);
  world.RunFor(Seconds(20));
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

TEST(IdentityTest, AMemberThatWasDownFindsTheOthersAfterTheyHaveMoved) {
  FormingWorld world({.unused = 2});
  Form(world);
  world.machine(0).Kill();
  world.machine(3).Renumber(world.machine(1));
  world.machine(4).Renumber(world.machine(2));
  RestartWithJoin(world, {3, 4}, {0, 3, 4});
  ASSERT_TRUE(world.RunUntil([&] { return world.machine(3).serving(); })) << world.LastLines();
  world.RunFor(Seconds(5));
  RestartWithJoin(world, {0}, {0, 3, 4});
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

TEST(IdentityTest, NodesOfASecondClusterWaitWhileTheFirstDialsTheirAddress) {
  for (const SeededBug bug : {SeededBug::kNone, SeededBug::kDiallingClusterJoined}) {
    const WithSeededBug with(bug);
    FormingWorld world({.unused = 2});
    Form(world);
    world.machine(2).Wipe();
    world.history().foreign_machines = {2, 3, 4};
    RestartWithJoin(world, {2, 3, 4}, {3, 2, 4});
    world.RunFor(Seconds(30));
    const auto absorbed = ::testing::Contains(::testing::StartsWith("absorbed"));
    EXPECT_EQ(::testing::Value(Check(world.history()), absorbed), bug != SeededBug::kNone);
    if (bug != SeededBug::kNone) continue;
    for (const size_t index : {2, 3, 4}) EXPECT_TRUE(world.machine(index).waiting());
  }
}

// The absent member misses writes, and the rolled-back one would elect it.
TEST(IdentityTest, AMemberThatDetectedItsRollbackNeverVotesAgain) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    const DiskImage image = ImageOf(world, 1);
    ASSERT_TRUE(world.machine(0).leading());
    world.machine(2).Kill();
    world.RunFor(Seconds(3));
    world.machine(1).RollBack(image);
    world.machine(1).Start();
    ASSERT_TRUE(world.RunUntil([&] { return world.machine(1).disqualified(); }))
        << world.LastLines();
    world.machine(0).Kill();
    world.machine(1).Crash();
    world.machine(1).Start();
    world.machine(2).Start();
    world.RunFor(Seconds(20));
  };
  ExpectMutantFound(SeededBug::kRollbackForgotten, {}, faults, "lost write");
}

// The replica is down meanwhile, because nodes create no cluster while it dials them.
TEST(IdentityTest, AReplicaKeepsTheLastCopyWhenTheVotersStartAnEmptyCluster) {
  const auto faults = [](FormingWorld& world) {
    Form(world);
    world.machine(3).Kill();
    for (size_t i = 0; i < 3; ++i) world.machine(i).Wipe();
    for (size_t i = 0; i < 3; ++i) world.machine(i).Start();
    ASSERT_TRUE(world.RunUntil([&] { return world.machine(0).serving(); })) << world.LastLines();
    world.machine(3).Start();
    world.RunFor(Seconds(30));
  };
  ExpectMutantFound(SeededBug::kReplicaJoinsEmptyCluster, {.replicas = 1}, faults,
                    "displaced replica");
}

// The checker excuses a replica that was down for this long, so the test counts its clusters.
TEST(IdentityTest, AReplicaDoesNotTakeARaisedRevisionForARestore) {
  for (const SeededBug bug : {SeededBug::kNone, SeededBug::kReplicaJoinsEmptyCluster}) {
    const WithSeededBug with(bug);
    bool raised = false;
    FormingWorld world({.replicas = 1});
    Form(world);
    world.machine(3).Kill();
    for (size_t i = 0; i < 3; ++i) world.machine(i).Wipe();
    for (size_t i = 0; i < 3; ++i) world.machine(i).Start();
    ASSERT_TRUE(world.RunUntil([&] { return world.machine(0).serving(); })) << world.LastLines();
    world.RunFor(Seconds(5));
    world.RaiseRevision(0, kv::kRestoreRevisionStep, [&raised] { raised = true; });
    ASSERT_TRUE(world.RunUntil([&] { return raised; })) << world.LastLines();
    world.machine(3).Start();
    world.RunFor(Seconds(30));
    std::set<uint64_t> clusters;
    for (const History::Start& start : world.history().starts) {
      if (world.history().disks[start.disk].replica) clusters.insert(start.cluster);
    }
    EXPECT_EQ(clusters.size(), bug == SeededBug::kNone ? 1U : 2U) << world.LastLines();
  }
}

// Each action starts from a healthy cluster. `voters` are the machines in use.
void ActAtRandom(FormingWorld& world, Random& random, Machines& voters, Machines& unused) {
  size_t& voter = voters[random.Below(voters.size())];
  size_t& other = unused[random.Below(unused.size())];
  const bool explicit_url = random.OneIn(2);
  const uint64_t action = random.Below(4);
  if (action == 0) {
    world.machine(other).Clone(ImageOf(world, voter));
    world.machine(other).Configure().name = "clone";
    world.machine(other).Configure().given.insert("name");
    if (random.OneIn(2)) world.machine(voter).Crash();
    RestartWithJoin(world, {other}, random.OneIn(2) ? voters : unused, explicit_url);
    RestartInTurn(world, {voter, other});
  } else if (action == 1) {
    world.machine(other).Renumber(world.machine(voter));
    std::swap(voter, other);
    RestartWithJoin(world, explicit_url ? Machines{voter} : voters, voters, explicit_url);
    world.machine(voter).CrashAfter(random.Between(1, 40));
    Settle(world);
    world.machine(voter).Heal();
    RestartWithJoin(world, voters, voters);
  } else if (action == 2) {
    for (size_t i = 0; i < voters.size(); ++i)
      world.machine(unused[i]).Renumber(world.machine(voters[i]));
    std::swap(voters, unused);
    RestartWithJoin(world, voters, voters, explicit_url);
  } else {
    const DiskImage image = ImageOf(world, voter);
    world.machine(voter).RollBack(image);
    world.machine(voter).Start();
  }
  Settle(world);
}

void RunIdentitySeeds(uint64_t first, uint64_t count) {
  for (uint64_t seed = first; seed < first + count && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const size_t size = random.OneIn(4) ? 5 : 3;
    FormingWorld world({.seed = seed,
                        .size = size,
                        .unused = size,
                        .auth = random.OneIn(3),
                        .wal_dir = random.OneIn(3),
                        .short_log = random.OneIn(2)});
    Machines voters(size);
    Machines unused(size);
    std::iota(voters.begin(), voters.end(), 0);
    std::iota(unused.begin(), unused.end(), size);
    Form(world);
    world.network().set_options({.delay_max = Milliseconds(random.Between(1, 50))});
    for (int i = 0; i < 4; ++i) ActAtRandom(world, random, voters, unused);
    EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
  }
}

TEST(IdentityTest, RandomOperatorActionsBreakNoRule) { RunIdentitySeeds(1, 20); }
TEST(IdentityFull, RandomOperatorActionsBreakNoRule) { RunIdentitySeeds(1001, Scaled(500)); }

}  // namespace
}  // namespace conclave::sim::forming
