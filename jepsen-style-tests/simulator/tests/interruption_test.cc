// A service's leader outlasts an interruption of half its TTL, at any point between two renewals.
// It stops in time if the interruption lasts longer.
#include <string>
#include <tuple>
#include <vector>

#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

enum class Interruption {
  kClientLinksPause,
  kClientPauses,
  kPeerLinksPause,
  kPeerLinksDropPackets,
  kMembersPause,
  kMembersPauseAndTheirLeaderDies,
  kClusterLeaderIsCutOff,
  kDisksStall,
};

// The second parameter is the seed.
class InterruptionTest : public RecipeTest,
                         public testing::WithParamInterface<std::tuple<Interruption, int>> {
 protected:
  InterruptionTest() : RecipeTest(std::get<1>(GetParam())) {}

  void Interrupt(Duration length) {
    const Instant until = world().scheduler().Now() + length;
    const Interruption kind = std::get<0>(GetParam());
    size_t leader = 0;
    while (&world().member(leader) != world().leader()) ++leader;
    if (kind == Interruption::kClientPauses) process("a").Pause();
    for (size_t i = 0; i < world().size(); ++i) Disturb(kind, i, leader, until);
    Run(length);
    if (kind == Interruption::kClientPauses) process("a").Resume();
    if (kind == Interruption::kMembersPauseAndTheirLeaderDies) {
      world().EndMember(leader, EndOfProcess::kKill);
    }
    world().HealLinks();
    for (size_t i = 0; i < world().size(); ++i) {
      Member& member = world().member(i);
      if (!member.running()) continue;
      if (member.lane().paused()) member.lane().Resume();
      if (kind == Interruption::kDisksStall) member.disk().Unhang();
    }
    Run(kTtl);
    for (size_t i = 0; i < world().size(); ++i) {
      if (!world().IsUp(i)) world().StartMember(i);
    }
    Run(kTtl);
    ASSERT_NE(world().leader(), nullptr);
  }

 private:
  void Disturb(Interruption kind, size_t position, size_t leader, Instant until) {
    using enum Interruption;
    Member& member = world().member(position);
    if (kind == kClientLinksPause) {
      world().network().Clog(member.end(), process("a").end(), until);
      world().network().Clog(process("a").end(), member.end(), until);
    }
    if (kind == kMembersPause || kind == kMembersPauseAndTheirLeaderDies) member.lane().Pause();
    if (kind == kDisksStall) member.disk().Hang();
    for (size_t other = 0; other < world().size(); ++other) {
      if (other == position) continue;
      if (kind == kPeerLinksPause) {
        world().network().Clog(member.end(), world().member(other).end(), until);
      }
      const bool of_leader = position == leader || other == leader;
      if (kind == kPeerLinksDropPackets || (kind == kClusterLeaderIsCutOff && of_leader)) {
        world().CutLink(position, other);
      }
    }
  }
};

TEST_P(InterruptionTest, ALeaderOutlastsHalfItsTtl) {
  const conclave::Client a = client("a");
  const Hold leader = Await(conclave::Election(a, kName).Campaign()).value();
  const Waiting<void> stops(leader.StopRequested());
  const Waiting<Hold> standby(conclave::Election(client("b"), kName).Campaign());
  const Session session = Await(client("c").OpenSession()).value();
  for (int round = 0; round < 8; ++round) {
    Run(Milliseconds(437));  // to another point between two renewals
    // The write gives the disks work to stall on.
    const Waiting<Written> write(client("d").Put("k", "v"));
    ASSERT_NO_FATAL_FAILURE(Interrupt(kTtl / 2));
    ASSERT_FALSE(stops.done()) << "round " << round;
  }
  EXPECT_FALSE(standby.done());
  EXPECT_EQ(session.state(), SessionState::kLive);
}

std::string NameOfInterruption(const testing::TestParamInfo<std::tuple<Interruption, int>>& test) {
  const std::vector<std::string> names = {"ClientLinksPause",      "ClientPauses",
                                          "PeerLinksPause",        "PeerLinksDropPackets",
                                          "MembersPause",          "MembersPauseAndTheirLeaderDies",
                                          "ClusterLeaderIsCutOff", "DisksStall"};
  return names[static_cast<size_t>(std::get<0>(test.param))] +
         std::to_string(std::get<1>(test.param));
}

INSTANTIATE_TEST_SUITE_P(
    Each, InterruptionTest,
    testing::Combine(
        testing::Values(Interruption::kClientLinksPause, Interruption::kClientPauses,
                        Interruption::kPeerLinksPause, Interruption::kPeerLinksDropPackets,
                        Interruption::kMembersPause, Interruption::kMembersPauseAndTheirLeaderDies,
                        Interruption::kClusterLeaderIsCutOff, Interruption::kDisksStall),
        testing::Values(1, 2, 23)),
    NameOfInterruption);

class PauseTest : public RecipeTest, public testing::WithParamInterface<int> {
 protected:
  PauseTest() : RecipeTest(GetParam()) {}
};

// A write waits at the leader, which resumes first. With even seeds, a heartbeat also waits at each
// follower.
TEST_P(PauseTest, OneQuickElectionFollowsAPauseOfAllMembers) {
  const conclave::Client writer =
      process("a").NewClientOf({.endpoints = {ClientAddress(world().leader()->position())}});
  ASSERT_TRUE(Await(writer.Put("k", "before")).ok());
  Run(Milliseconds(1050));
  Member& leader = *world().leader();
  const raft::Term term = leader.node().core().term();
  for (size_t i = 0; i < world().size(); ++i) {
    if (i != leader.position()) world().member(i).lane().Pause();
  }
  if (GetParam() % 2 == 0) Run(Milliseconds(150));
  leader.lane().Pause();
  const Waiting<Written> write(writer.Put("k", "during"));
  Run(Seconds(5));
  leader.lane().Resume();
  Run(Milliseconds(5));
  for (size_t i = 0; i < world().size(); ++i) {
    if (i != leader.position()) world().member(i).lane().Resume();
  }
  Run(Milliseconds(500));
  ASSERT_NE(world().leader(), nullptr);
  EXPECT_EQ(world().leader()->node().core().term(), term.Next());
}

// Pauses `member` for `length`, and expects the same leader and term afterwards.
void ExpectNoElection(World& world, Member& member, Duration length) {
  Member* const leader = world.leader();
  const raft::Term term = leader->node().core().term();
  member.lane().Pause();
  world.scheduler().RunUntil(world.scheduler().Now() + length);
  member.lane().Resume();
  world.scheduler().RunUntil(world.scheduler().Now() + Seconds(5));
  ASSERT_EQ(world.leader(), leader);
  EXPECT_EQ(leader->node().core().term(), term);
}

TEST_P(PauseTest, ALongPauseOfAFollowerOrAShortOneOfTheLeaderCausesNoElection) {
  ASSERT_TRUE(Await(client("a").Put("k", "before")).ok());
  Member& leader = *world().leader();
  Member& follower = world().member((leader.position() + 1) % world().size());
  ASSERT_NO_FATAL_FAILURE(ExpectNoElection(world(), follower, Seconds(5)));
  ExpectNoElection(world(), leader, Milliseconds(800));
}

INSTANTIATE_TEST_SUITE_P(Seeds, PauseTest, testing::Range(1, 9));

using LongInterruptionTest = ElectionTest;

TEST_F(LongInterruptionTest, ALeaderThatStaysCutOffStopsAThirdOfTheTtlBeforeTheNextLeads) {
  const Hold leader = Lead("a");
  const Waiting<void> stops(leader.StopRequested());
  const Waiting<Hold> next = Stand("b");
  const Instant cut = world().scheduler().Now();
  CutOff("a", /*answers=*/true, /*requests=*/true);
  ASSERT_TRUE(RunUntil([&] { return stops.done(); }));
  Run(kTtl / 3 + Milliseconds(1));
  EXPECT_FALSE(leader.Holds());
  EXPECT_FALSE(next.done());
  ASSERT_TRUE(RunUntil([&] { return next.done(); }));
  EXPECT_LT(world().scheduler().Now() - cut, kTtl + kTtl / 20);
}

}  // namespace
}  // namespace conclave::sim
