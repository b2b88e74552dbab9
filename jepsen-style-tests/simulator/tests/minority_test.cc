// Holds each kind of fault on a minority for a minute, without cutting that minority off. Clients
// of the others must be served, and their log must stay short.
#include <gmock/gmock.h>

#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "base/seeded_bug_table.h"
#include "conclave/election.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {
namespace {

constexpr std::chrono::seconds kSession{10};
// The log is in memory, so this bounds both. A case writes over 1,000 entries.
constexpr uint64_t kLogEntriesMax = 400;

// Runs once a second for each sick member.
using Fault = std::function<void(World& world, Member& sick)>;

Fault OnLinks(std::function<void(World&, Member& sick, Member& other)> act) {
  return [act = std::move(act)](World& world, Member& sick) {
    for (size_t i = 0; i < world.size(); ++i) {
      if (i != sick.position()) act(world, sick, world.member(i));
    }
  };
}

Fault Ends(EndOfProcess how, bool restarts) {
  return [=](World& world, Member& sick) {
    if (sick.running()) world.EndMember(sick.position(), how);
    if (restarts) world.StartMember(sick.position());
  };
}

const std::map<std::string, Fault> kFaults = {
    {"Kill", Ends(EndOfProcess::kKill, /*restarts=*/false)},
    {"CrashLoop", Ends(EndOfProcess::kCrash, /*restarts=*/true)},
    {"Pause",
     [](World&, Member& sick) {
       if (!sick.lane().paused()) sick.lane().Pause();
     }},
    {"WallClock", [](World&, Member& sick) { sick.lane().JumpWall(Seconds(3600)); }},
    {"Deaf", OnLinks([](World& w, Member& sick, Member& other) {
       w.CutLink(other.position(), sick.position());
     })},
    {"Mute", OnLinks([](World& w, Member& sick, Member& other) {
       w.CutLink(sick.position(), other.position());
     })},
    {"SlowLinks", OnLinks([](World& w, Member& sick, Member& other) {
       w.network().Clog(sick.end(), other.end(), w.scheduler().Now() + Milliseconds(700));
     })},
    {"SlowDisk",
     [](World&, Member& sick) {
       sick.disk().SetOptions({.slow_one_in = 1, .slow_max = Milliseconds(600)});
     }},
    {"HungDisk", [](World&, Member& sick) { sick.disk().Hang(); }},
    {"FailingDisk", [](World&, Member& sick) { sick.disk().FailNextSync(); }},
    {"NearlyFullDisk", [](World&, Member& sick) { sick.disk().SetFreeBytes(1 << 20); }},
    {"FullDisk", [](World&, Member& sick) { sick.disk().SetFull(true); }},
    {"FullCopyOnWriteDisk",
     [](World&, Member& sick) {
       sick.disk().SetOptions({.copies_on_write = true});
       sick.disk().SetFull(true);
     }},
};

class MinorityFixture : public RecipeTest {
 protected:
  explicit MinorityFixture(size_t voters = 3) : RecipeTest(voters, Options(voters)) {
    SetSimulatedEnd([](bool bug, std::string_view what) {
      throw ProcessEnded{bug, std::string(what)};
    });
    Run(Seconds(15));
    EXPECT_EQ(world().leader(), &first());
  }
  ~MinorityFixture() override { SetSimulatedEnd(nullptr); }

  // The first member is the preferred leader, which must not bring it back while it is sick.
  static WorldOptions Options(size_t voters) {
    WorldOptions options{.voters = voters, .leader_priorities = {1}};
    options.member.segment_bytes = 8 << 10;
    options.member.node.log_keeper.entries_max = options.member.node.core.tail_entries_max = 50;
    options.member.node.snapshot_source.held_back_bytes_max = 40 << 10;
    return options;
  }
  Member& first() { return world().member(size_t{0}); }

  // Starts the fault on the largest minority from the position `from` on.
  void Begin(const std::string& fault, size_t from) {
    for (size_t i = from; i < from + world().size() / 2; ++i) {
      kFaults.at(fault)(world(), world().member(i));
    }
    repeat_ = world().After(Seconds(1), [=, this] { Begin(fault, from); });
  }

  void Heal() {
    world().Forget(repeat_);
    world().HealLinks();
    for (size_t i = 0; i < world().size(); ++i) {
      Member& member = world().member(i);
      member.disk().SetOptions({});
      member.disk().SetFull(false);
      member.disk().SetFreeBytes(uint64_t{1} << 40);
      member.disk().Unhang();
      // A failure that is still pending ends the first start.
      for (int tries = 0; tries < 2 && !member.running(); ++tries) {
        world().StartMember(i);
        Run(Seconds(5));
      }
      if (member.lane().paused()) member.lane().Resume();
    }
    Run(Seconds(15));
  }

  // Writes, reads and campaigns through one member. Each must succeed within a session's TTL.
  absl::Status Use(size_t position) {
    const conclave::Client user =
        process("user").NewClientOf({.endpoints = {ClientAddress(position)}});
    std::vector<Waiting<Written>> puts;
    for (int i = 0; i < 20; ++i) puts.emplace_back(user.Put("load", std::string(100, 'v')));
    absl::Status status = Await(user.Put("k", "v"), kSession).status();
    status.Update(Await(user.Get("k"), kSession).status());
    absl::StatusOr<Hold> lead = Await(conclave::Election(user, "e").Campaign(), kSession);
    status.Update(lead.ok() ? Await(lead->Release(), kSession) : lead.status());
    return status;
  }

  // Uses the members from the position `from` on in turn, for at least a minute.
  absl::Status UseMajority(size_t from) {
    for (size_t round = 0; round < 60; ++round) {
      const size_t position = (from + round % (world().size() / 2 + 1)) % world().size();
      if (absl::Status status = Use(position); !status.ok()) return status;
      const raft::CoreStatus log = world().member(position).node().core().Status();
      if (log.last_index > log.first_index + kLogEntriesMax) return absl::InternalError("long log");
      Run(Seconds(1));
    }
    return absl::OkStatus();
  }

  EventId repeat_ = 0;
};

// The fault, the number of voters, and the position of the first sick member.
using Case = std::tuple<std::pair<const std::string, Fault>, size_t, size_t>;

class MinorityTest : public testing::WithParamInterface<Case>, public MinorityFixture {
 protected:
  MinorityTest() : MinorityFixture(std::get<1>(GetParam())) {}
};

TEST_P(MinorityTest, TheMajorityServesAndTheMinorityReturns) {
  const auto& [fault, voters, from] = GetParam();
  std::vector<Session> sessions;
  for (int i = 0; i < 6; ++i) {
    sessions.push_back(*Await(client(std::to_string(i)).OpenSession({.ttl = kSession})));
  }
  Begin(fault.first, from);
  ASSERT_EQ(UseMajority(from + voters / 2), absl::OkStatus());
  Heal();
  for (const Session& session : sessions) EXPECT_EQ(session.state(), SessionState::kLive);
  for (size_t i = 0; i < voters; ++i) EXPECT_EQ(Use(i), absl::OkStatus()) << i;
  EXPECT_THAT(world().Problems(), testing::IsEmpty());
}

std::string NameOf(const testing::TestParamInfo<Case>& info) {
  const auto& [fault, voters, from] = info.param;
  return fault.first + (from == 0 ? "OnLeaderOf" : "OnFollowerOf") + std::to_string(voters);
}

INSTANTIATE_TEST_SUITE_P(Faults, MinorityTest,
                         testing::Combine(testing::ValuesIn(kFaults), testing::Values(3, 5),
                                          testing::Values(0, 1)),
                         NameOf);

TEST_F(MinorityFixture, AShortLeaderHandsOverOnceAndStillServes) {
  const raft::Term term = first().node().core().term();
  Begin("NearlyFullDisk", 0);
  ASSERT_EQ(UseMajority(0), absl::OkStatus());
  EXPECT_NE(world().leader(), &first());
  EXPECT_EQ(first().node().core().term(), term.Next());
}

TEST_F(MinorityFixture, MembersWhoseSyncsOutlastTheElectionTimeoutElectALeader) {
  for (size_t i = 0; i < world().size(); ++i) {
    world().member(i).disk().SetOptions(
        {.sync_min = Milliseconds(1500), .sync_max = Milliseconds(1600)});
  }
  world().EndMember(first().position(), EndOfProcess::kKill);
  ASSERT_TRUE(RunUntil([&] { return world().leader() != nullptr; }, Seconds(60)));
  const Member* const leader = world().leader();
  Run(Seconds(60));
  EXPECT_EQ(world().leader(), leader);
}

TEST_F(MinorityFixture, AMemberThatCannotAppendStallsWithoutExiting) {
  const int64_t started_ns = first().started_ns();
  Begin("FullCopyOnWriteDisk", 0);
  ASSERT_EQ(UseMajority(1), absl::OkStatus());
  EXPECT_TRUE(first().node().sheds_clients());
  Heal();
  EXPECT_FALSE(first().node().stalled());
  EXPECT_EQ(first().started_ns(), started_ns);
}

TEST_F(MinorityFixture, FindsTheMutantThatRaisesNoSpaceForAMinority) {
  SetSeededBug(SeededBug::kMinorityRaisesNoSpace);
  Begin("FullDisk", 1);
  EXPECT_THAT(UseMajority(2).ToString(), testing::HasSubstr("space exceeded"));
  SetSeededBug(SeededBug::kNone);
}

}  // namespace
}  // namespace conclave::sim
