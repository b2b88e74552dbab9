#include "jepsen-style-tests/simulator/runner/run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/seeded_bug_table.h"
#include "base/source_path.h"
#include "base/with_seeded_bug.h"
#include "jepsen-style-tests/simulator/runner/divergence.h"
#include "jepsen-style-tests/simulator/runner/swarm_options.h"
#include "jepsen-style-tests/workload/test_world.h"

namespace conclave::sim {
namespace {

using ::testing::_;
using ::testing::Contains;
using ::testing::Gt;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::Pair;
using ::testing::StartsWith;

constexpr uint64_t kSeed = 2;

TEST(RunTest, ASoundClusterPassesAndTellsWhatHappened) {
  const RunResult result = RunSeed(kSeed, {});
  EXPECT_EQ(result.seed, kSeed);
  EXPECT_EQ(result.verdict, checker::Verdict::kPass) << result.explanation;
  EXPECT_EQ(result.failed_by, "");
  EXPECT_EQ(result.explanation, "");
  EXPECT_THAT(result.reports, Not(IsEmpty()));
  for (const checker::Report& report : result.reports) EXPECT_TRUE(report.passed());
  EXPECT_THAT(result.options, HasSubstr("voters"));
  EXPECT_THAT(result.options, HasSubstr("workload  "));
  EXPECT_THAT(result.last_lines, Not(IsEmpty()));
  EXPECT_GT(result.simulated_s, 10.0);
  EXPECT_GT(result.events, 1000u);
  EXPECT_GT(result.operations, 10u);
  EXPECT_THAT(result.probes, Contains(Pair(_, 0u))) << "those not reached are told too";
  EXPECT_THAT(result.probes, Contains(Pair(_, Gt(0u))));
}

TEST(RunTest, TheSameSeedGivesTheSameTrace) {
  constexpr uint64_t kSeeds = 6;
  std::vector<RunResult> first;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) first.push_back(RunSeed(seed, {}));
  // In another order, so that each follows on other runs than before.
  for (uint64_t seed = kSeeds; seed >= 1; --seed) {
    SCOPED_TRACE(seed);
    const RunResult again = RunSeed(seed, {});
    const RunResult& before = first[seed - 1];
    EXPECT_EQ(again.trace_hash, before.trace_hash);
    EXPECT_EQ(again.events, before.events);
    EXPECT_EQ(again.operations, before.operations);
    EXPECT_EQ(again.simulated_s, before.simulated_s);
    EXPECT_EQ(again.last_lines, before.last_lines);
    EXPECT_EQ(again.faults, before.faults);
    EXPECT_EQ(again.probes, before.probes);
  }
}

TEST(RunTest, AnotherSeedGivesAnotherTrace) {
  EXPECT_NE(RunSeed(kSeed, {}).trace_hash, RunSeed(kSeed + 1, {}).trace_hash);
}

TEST(RunTest, PrintingChangesNothing) {
  std::vector<std::string> printed;
  const auto print = [&](std::string_view line) { printed.emplace_back(line); };
  const RunResult loud = RunSeed(kSeed, {.print = print});
  EXPECT_EQ(loud.trace_hash, RunSeed(kSeed, {}).trace_hash);
  ASSERT_THAT(printed, Not(IsEmpty()));
  EXPECT_EQ(printed.front(), loud.options);
  EXPECT_THAT(printed, Contains(HasSubstr("m1 starts")));
  EXPECT_EQ(printed.back(), loud.last_lines.back());
}

TEST(RunTest, AfterARunTheProcessEndsItselfAsUsual) {
  RunSeed(kSeed, {});
  EXPECT_EXIT(Fatal("of the process itself"), ::testing::ExitedWithCode(1),
              "of the process itself");
}

TEST(RunTest, ASeededBugFailsByTheNameOfItsRuleEachTimeAlike) {
  constexpr uint64_t kSeedsMax = 20;
  const uint64_t sound_hash = RunSeed(kSeed, {}).trace_hash;
  {
    const WithSeededBug bug(SeededBug::kAckBeforeSync);
    uint64_t seed = 1;
    RunResult result = RunSeed(seed, {});
    while (result.verdict == checker::Verdict::kPass && seed < kSeedsMax) {
      result = RunSeed(++seed, {});
    }
    EXPECT_EQ(result.verdict, checker::Verdict::kFail);
    EXPECT_THAT(result.failed_by, StartsWith("raft: left before durable"));
    EXPECT_THAT(result.explanation, HasSubstr(result.failed_by));
    const RunResult again = RunSeed(seed, {});
    EXPECT_EQ(again.failed_by, result.failed_by);
    EXPECT_EQ(again.trace_hash, result.trace_hash);
  }
  EXPECT_EQ(RunSeed(kSeed, {}).trace_hash, sound_hash) << "nothing of the bug is left";
}

// ---- The phases of a run, in a world that the test chooses. ----

// A run of three voters without faults, in which the test acts when the trace reaches a given line.
class DirectedRunTest : public testing::Test {
 protected:
  DirectedRunTest() { swarm_.fault_phase = Seconds(3); }

  // Calls `action` at every line of the trace that contains `words`.
  void At(const std::string& words, std::function<void(World&)> action) {
    actions_[words] = std::move(action);
  }

  // Runs all phases, expects the verdict PASS, and returns the trace.
  std::vector<std::string> RunToPass(std::vector<std::string> workloads = {"register"}) {
    std::vector<std::string> lines;
    const RunResult result = RunAllPhases(std::move(workloads), lines);
    EXPECT_EQ(result.verdict, checker::Verdict::kPass) << result.explanation;
    return lines;
  }

  // Runs all phases, and returns the name of the first failure, if any.
  std::string RunToFailure() {
    std::vector<std::string> lines;
    return RunAllPhases({"register"}, lines).failed_by;
  }

  SwarmOptions swarm_;

 private:
  RunResult RunAllPhases(std::vector<std::string> workloads, std::vector<std::string>& lines) {
    World* world = nullptr;
    const auto print = [&](std::string_view line) {
      lines.emplace_back(line);
      for (const auto& [words, action] : actions_) {
        if (line.find(words) != std::string_view::npos) action(*world);
      }
    };
    return RunSeed(kSeed, {.print = print,
                           .workloads = std::move(workloads),
                           .swarm = &swarm_,
                           .prepare = [&](World& made) { world = &made; }});
  }

  std::map<std::string, std::function<void(World&)>> actions_;
};

constexpr char kHealed[] = "everything is healed";
constexpr char kLoadIsOver[] = "the load is over";
constexpr char kDeafPhase[] = "does not hear";
constexpr char kDivergencePhase[] = "is to spoil a put";

TEST_F(DirectedRunTest, TheFinalReadsWaitForALearnerThatIsBehind) {
  swarm_.world.learners = 1;
  At(kHealed, [](World& world) {
    for (const size_t voter : {0, 1, 2}) world.CutLink(voter, 3);
  });
  At(kLoadIsOver, [](World& world) {
    EXPECT_LT(world.member(size_t{3}).store().revision(), world.leader()->store().revision());
    world.scheduler().After(Seconds(10), [&world] { world.HealLinks(); });
  });
  EXPECT_THAT(RunToPass(), Contains(HasSubstr(kLoadIsOver)));
}

// The member list has been read by then, and would differ from the final configuration.
TEST_F(DirectedRunTest, NoFollowerIsCutOffWhileTheMembershipMayChange) {
  EXPECT_THAT(RunToPass(), Contains(HasSubstr(kDeafPhase)));
  At(kLoadIsOver, [](World& world) { world.ChangeBegins(); });
  EXPECT_THAT(RunToPass(), Not(Contains(HasSubstr(kDeafPhase))));
}

// Peers notice a power loss up to a connection timeout later. If the member leads by then, they
// elect another leader, and rightly so.
TEST_F(DirectedRunTest, ALeaderMustStayOnlyAfterAllLostConnectionsAreReported) {
  swarm_.world.connection_timeout = Seconds(60);
  const auto crash_a_follower = [](World& world) {
    const size_t follower = (world.leader()->position() + 1) % 3;
    for (int i = 0; i < 16; ++i) {  // every other loss of power is noticed late
      world.EndMember(follower, EndOfProcess::kCrash);
      world.StartMember(follower);
    }
    world.scheduler().After(Seconds(30), [&world] { EXPECT_TRUE(world.LossesToTell()); });
  };
  At("the core serves", crash_a_follower);
  At(kLoadIsOver, crash_a_follower);
  int checks = 0;
  At("leads on", [&](World& world) {
    ++checks;
    EXPECT_FALSE(world.LossesToTell());
  });
  RunToPass();
  EXPECT_EQ(checks, 2);
}

// A follower's disk is freed just before it becomes the leader. It transfers leadership three
// seconds later, because it has not yet got its WAL's reserve back.
TEST_F(DirectedRunTest, ALeaderMustStayOnlyAfterItHasNoticedFreedSpace) {
  swarm_.world.member.node.core.heartbeat_interval = Milliseconds(50);
  swarm_.world.member.node.core.election_timeout = Milliseconds(500);
  swarm_.world.member.disk.copies_on_write = true;
  swarm_.fault_phase = Seconds(10);
  Member* full = nullptr;
  raft::Term term;
  At("m1 starts", [&](World& world) {
    world.ChangeBegins();  // so that the core has all members
    world.scheduler().After(Instant{Milliseconds(11'500)} - world.scheduler().Now(), [&] {
      full = &world.member((world.leader()->position() + 1) % 3);
      full->disk().SetFull(true);
      Member* const leader = world.leader();
      leader->lane().Deliver([leader] {
        etcdserverpb::AlarmRequest list;
        leader->node().Propose(kv::CommandKind::kAlarm, list.SerializeAsString(),
                               [](const kv::ApplyResult&) {});
      });
    });
  });
  At("the core serves", [&](World& world) {
    world.ChangeEnds(/*outcome_known=*/true);
    Member* const leader = world.leader();
    term = leader->node().core().term();
    leader->lane().Deliver([leader, full] {
      leader->node().transfer().MoveTo(full->id(), [](const absl::Status&) {});
    });
  });
  At(kHealed, [&](World& world) {
    EXPECT_EQ(world.leader()->node().core().term().value(), term.value() + 2);
  });
  EXPECT_THAT(RunToPass(), Contains(HasSubstr("leads on")));
}

// Watchers would get the wrong value before the member is quarantined.
TEST_F(DirectedRunTest, NoStateIsCorruptedInARunWithWatchers) {
  swarm_.divergence = true;
  EXPECT_THAT(RunToPass(), Contains(HasSubstr(kDivergencePhase)));
  EXPECT_THAT(RunToPass({"register", "watch"}), Not(Contains(HasSubstr(kDivergencePhase))));
}

// Three of five voters are left. If one of them diverged, the other two could not outvote it.
TEST_F(DirectedRunTest, NoStateIsCorruptedUnlessTheOtherVotersAreAQuorum) {
  swarm_.divergence = true;
  swarm_.world.voters = 5;
  At(kHealed, [](World& world) {
    for (const size_t position : {3, 4}) world.Retire(position);
  });
  for (const Duration heartbeat : {Milliseconds(100), Milliseconds(20)}) {
    swarm_.world.member.node.core.heartbeat_interval = heartbeat;
    EXPECT_THAT(RunToPass(), Not(Contains(HasSubstr(kDivergencePhase))));
  }
}

TEST_F(DirectedRunTest, ReplicasJoinBeforeTheLinksBeginToStall) {
  swarm_.replicas = 1;
  swarm_.world.network.slow_permille = 500;
  swarm_.world.network.slow_max = Seconds(30);
  swarm_.world.network.ordered = true;
  EXPECT_THAT(RunToPass(), Contains(HasSubstr("joins as")));
}

// Restarts m1 every ten seconds, which holds up no phase of the run.
void KeepRestarting(World& world, int times) {
  if (times == 0) return;
  world.scheduler().After(Seconds(10), [&world, times] {
    world.EndMember(0, EndOfProcess::kKill);
    world.StartMember(0);
    KeepRestarting(world, times - 1);
  });
}

TEST_F(DirectedRunTest, AnActionThatKeepsRepeatingAfterTheFaultsFailsTheRun) {
  int restarts = 0;
  At(kHealed, [&](World& world) { KeepRestarting(world, restarts); });
  restarts = 1000;
  EXPECT_EQ(RunToFailure(), "repetition: restart");
  restarts = 5;
  EXPECT_THAT(RunToPass(), Contains(HasSubstr("the cluster is at rest")));
}

// ---- The divergence drill, with its requests and responses held up. ----

class DivergenceDrillTest : public testing::Test {
 protected:
  // The drill makes its two sessions in this order.
  static constexpr End kWriter = kFirstClient;
  static constexpr End kReader = kFirstClient + 1;

  // A repair takes long enough for the drill to see the quarantine.
  static WorldOptions SlowRepairs() {
    WorldOptions options;
    options.member.flush_time = Milliseconds(100);
    return options;
  }

  void SetUp() override {
    ASSERT_TRUE(test_.RunUntilServing());
    test_.Run(Seconds(2));
    drill_ = std::make_unique<DivergenceDrill>(&world(), &test_.history(), Seconds(30), Random(1));
    for (const size_t position : world().Members()) {
      if (world().member(position).spoils_next_put()) victim_ = &world().member(position);
    }
    ASSERT_NE(victim_, nullptr);
  }

  World& world() { return test_.world(); }
  bool RunUntil(const std::function<bool()>& condition) {
    return test_.RunUntil(condition, Seconds(30));
  }
  bool RunUntilRepaired() {
    return RunUntil([this] { return victim_->node().fenced(); }) &&
           RunUntil([this] { return !victim_->node().fenced() && !victim_->state_is_wrong(); });
  }
  void ExpectTheDrillToPass() {
    world().network().HealAll();
    EXPECT_TRUE(RunUntil([this] { return drill_->done(); })) << drill_->stage();
    EXPECT_THAT(world().Problems(), IsEmpty());
  }

  TestWorld test_{1, SlowRepairs()};
  std::unique_ptr<DivergenceDrill> drill_;
  Member* victim_ = nullptr;
};

TEST_F(DivergenceDrillTest, TheStateMayBeRepairedBeforeThePutIsAnswered) {
  for (const size_t position : world().Members()) {
    world().network().Cut(world().member(position).end(), kWriter);
  }
  ASSERT_TRUE(RunUntilRepaired());
  ExpectTheDrillToPass();
}

// A follower may apply a workload's last put after the drill has begun. The workload's readers
// would get a wrong value before the member is quarantined.
TEST_F(DivergenceDrillTest, ThePutsOfOtherKeysAreNotCorrupted) {
  for (const size_t position : world().Members()) {
    world().network().Cut(kWriter, world().member(position).end());
  }
  const int64_t revision = victim_->store().revision();
  etcdserverpb::PutRequest put;
  put.set_key("of a workload");
  Member* const leader = world().leader();
  leader->lane().Deliver([&] {
    leader->node().Propose(kv::CommandKind::kPut, put.SerializeAsString(),
                           [](const kv::ApplyResult&) {});
  });
  ASSERT_TRUE(RunUntil([&] { return victim_->store().revision() > revision; }));
  EXPECT_TRUE(victim_->spoils_next_put());
  ExpectTheDrillToPass();
}

// The read is sent during the quarantine and served after the repair. A late alarm quarantines the
// member again before the response arrives.
TEST_F(DivergenceDrillTest, AReadMayBeServedBetweenTwoQuarantines) {
  Network& network = world().network();
  network.Cut(kReader, victim_->end());
  network.Cut(victim_->end(), kReader);
  ASSERT_TRUE(RunUntilRepaired());
  network.Heal(kReader, victim_->end());
  test_.Run(Milliseconds(100));

  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_alarm(etcdserverpb::CORRUPT);
  alarm.set_memberid(victim_->id().value());
  Member* const leader = world().leader();
  leader->lane().Deliver([&] {
    leader->node().Propose(kv::CommandKind::kDivergenceAlarm, alarm.SerializeAsString(),
                           [](const kv::ApplyResult&) {});
  });
  ASSERT_TRUE(RunUntil([this] { return victim_->node().fenced(); }));
  ExpectTheDrillToPass();
  EXPECT_EQ(test_.history().ok_reads(), 1u);
}

// ---- The list of regression seeds. ----

// Returns "Suite.Name" for every GoogleTest test of the code that the simulator runs or is made of.
std::set<std::string> TestsInTheTree() {
  namespace fs = std::filesystem;
  std::set<std::string> tests;
  for (const char* folder : {"base", "client", "jepsen-style-tests", "kvstore", "raft", "server"}) {
    for (const auto& file : fs::recursive_directory_iterator(SourcePath(folder))) {
      if (!file.path().string().ends_with("_test.cc")) continue;
      std::ifstream source(file.path());
      for (std::string line; std::getline(source, line);) {
        if (!line.starts_with("TEST")) continue;
        for (std::string rest; line.ends_with(',') && std::getline(source, rest);) line += rest;
        const size_t begin = line.find('(') + 1;
        std::string name = line.substr(begin, line.find(')') - begin);
        std::erase(name, ' ');
        std::ranges::replace(name, ',', '.');
        tests.insert(name);
      }
    }
  }
  return tests;
}

TEST(RegressionSeedsTest, EverySeedNamesATestOrMutantThatExists) {
  constexpr std::string_view kMutant = "mutant:";
  const std::set<std::string> tests = TestsInTheTree();
  std::ifstream file(SourcePath("jepsen-style-tests/simulator/runner/regression_seeds.txt"));
  size_t seeds = 0;
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    SCOPED_TRACE(line);
    ++seeds;
    std::istringstream words(line);
    uint64_t seed = 0;
    std::string guard;
    std::string description;
    EXPECT_TRUE(words >> seed >> guard >> description) << "expected SEED GUARD DESCRIPTION";
    if (guard.starts_with(kMutant)) {
      EXPECT_TRUE(FindSeededBug(guard.substr(kMutant.size())).has_value()) << "no such mutant";
    } else {
      EXPECT_TRUE(tests.contains(guard) && guard.find("DISABLED_") == std::string::npos)
          << "no enabled test is named " << guard;
    }
  }
  EXPECT_GT(seeds, 0u);
}

}  // namespace
}  // namespace conclave::sim
