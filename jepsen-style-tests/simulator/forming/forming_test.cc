// Directed cases and seeded random runs of the forming world. Each mutant of forming has a case
// that passes without it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/test_scale.h"
#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/check.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"
#include "jepsen-style-tests/simulator/forming/links.h"
#include "jepsen-style-tests/simulator/forming/random_run.h"
#include "jepsen-style-tests/simulator/forming/test_steps.h"

namespace conclave::sim::forming {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Random runs reach this probe too rarely, so a directed case requires it.
constexpr char kIdRemovedProbe[] = "joiner.id_removed";

void WipeAndStart(Machine& machine) {
  machine.Wipe();
  machine.Start();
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

// Machine 2 misses writes. Under its old ID, only HistoryGuard would keep the empty machine 1 from
// electing it, and recovery_test.cc shows the lost write without that.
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

// The survivor is killed before its flush, so its store does not show that the cluster has formed.
TEST(FormingTest, TheLastSurvivorNamesTheRecoveryFlag) {
  FormingWorld world({});
  world.StartAll();
  ASSERT_TRUE(world.RunUntil([&] { return world.machine(2).serving(); }));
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

TEST(FormingTest, ANodeThatWasRemovedBeforeItStartedJoinsWithANewId) {
  FormingWorld world({.spares = 2});
  Form(world);
  std::vector<size_t> spares;
  for (size_t i = 0; i < world.machines(); ++i) {
    if (world.machine(i).waiting()) spares.push_back(i);
  }
  ASSERT_EQ(spares.size(), 2u);
  world.machine(spares[1]).Kill();
  world.RunFor(Seconds(3));
  // The leader adds the first spare, which cannot learn of that. The second then replaces it.
  world.Partition({spares[0]});
  world.Resize(0, 4);
  world.RunFor(Seconds(3));
  world.machine(spares[1]).Start();
  ASSERT_TRUE(world.RunUntil([&] { return world.IsComplete(4); })) << world.LastLines();
  ResetProbes();
  world.HealLinks();
  world.Resize(0, 5);
  EXPECT_TRUE(world.RunUntil([&] { return world.IsComplete(5); })) << world.LastLines();
  EXPECT_TRUE(std::ranges::any_of(Probes(), [](const ProbeCount& probe) {
    return probe.name == kIdRemovedProbe && probe.count > 0;
  }));
  EXPECT_THAT(world.Finish(), IsEmpty()) << world.LastLines();
}

// Returns true if a removed member still has its old data after it has become a voter again.
bool KeepsRemovedCopy(bool cluster_is_replaced) {
  FormingWorld world({.spares = 1, .one_name = true});
  Form(world);
  const size_t index = world.machine(1).waiting() ? 2 : 1;
  Machine& removed = world.machine(index);
  world.RemoveMember(0, removed.Describe().member);
  EXPECT_TRUE(world.RunUntil([&] { return removed.waiting() && world.IsComplete(3); }));
  EXPECT_TRUE(removed.Describe().has_removed_copy);
  if (cluster_is_replaced) {
    // No cluster is created while a former member responds.
    removed.Kill();
    world.SetDns({index});
    for (size_t i = 0; i < world.machines(); ++i) {
      if (i != index) WipeAndStart(world.machine(i));
    }
    EXPECT_TRUE(world.RunUntil([&] { return world.IsComplete(3); })) << world.LastLines();
    removed.Start();
  }
  world.Resize(0, 4);
  EXPECT_TRUE(world.RunUntil([&] { return world.IsComplete(4); })) << world.LastLines();
  world.RunFor(Seconds(1));
  return removed.Describe().has_removed_copy;
}

TEST(FormingTest, TheRemovedCopyIsDeletedOnlyAfterRejoiningTheSameCluster) {
  EXPECT_FALSE(KeepsRemovedCopy(/*cluster_is_replaced=*/false));
  EXPECT_TRUE(KeepsRemovedCopy(/*cluster_is_replaced=*/true));
}

TEST(FormingTest, LinksRejectProposalsThatCannotBeSent) {
  FormingWorld world({});
  MemberLane lane(&world.scheduler(), {}, {[] {}, [](const ProcessEnded&) {}});
  const raft::NodeId self(1);
  const raft::NodeId leader(2);
  const raft::ProposalId id(7);
  Links links(&world, 0, &lane, {.id = self, .is_removed = {}, .removed = {}});
  std::vector<raft::Message> received;
  raft::Transport::Receiver receiver;
  receiver.received = [&](auto& messages) { received = messages; };
  links.SetReceiver(std::move(receiver));
  links.Send({{self, leader, raft::Term(3), raft::ProposeRequest{{raft::Proposal{id, Bytes()}}}}});
  world.RunFor(Milliseconds(1));
  const raft::Message rejection{leader, self, raft::Term(3),
                                raft::ProposeResponse{raft::RejectReason::kNoLeader, {id}}};
  EXPECT_TRUE(received == std::vector{rejection});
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
    if (probe.name == kIdRemovedProbe) continue;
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
