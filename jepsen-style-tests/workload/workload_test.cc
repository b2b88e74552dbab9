#include "jepsen-style-tests/workload/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/cluster_checks.h"
#include "jepsen-style-tests/workload/health.h"
#include "jepsen-style-tests/workload/portable_workloads.h"
#include "jepsen-style-tests/workload/test_world.h"

namespace conclave::sim {
namespace {

using Workloads = std::vector<std::unique_ptr<Workload>>;

// Leads workloads through their life in a healthy cluster.
class Life {
 public:
  explicit Life(uint64_t seed, const WorldOptions& options = {})
      : test_(seed, options),
        session_(&test_.world(), &test_.history(), PatientSession(), Random(seed)) {
    EXPECT_TRUE(test_.RunUntilLed());
    leaders_.Begin();
  }

  TestWorld& test() { return test_; }
  Session& session() { return session_; }

  void Load(const Workloads& workloads, Duration at_least) {
    for (const auto& workload : workloads) workload->Start();
    test_.Run(at_least);
    const auto enough = [&] {
      bool all = EnoughForClusterChecks(test_.history());
      for (const auto& workload : workloads) all = all && workload->Enough();
      return all;
    };
    EXPECT_TRUE(test_.RunUntil(enough, Seconds(120)));
    for (const auto& workload : workloads) workload->StopLoad();
    const auto idle = [&] {
      bool all = true;
      for (const auto& workload : workloads) all = all && workload->idle();
      return all;
    };
    EXPECT_TRUE(test_.RunUntil(idle, Seconds(60)));
  }

  std::vector<checker::Report> Judge(const Workloads& workloads) {
    for (const auto& workload : workloads) {
      EXPECT_TRUE(test_.RunUntilDone(workload->FinalReads(session_), Seconds(60)));
    }
    RunFacts facts;
    for (const bool serializable : {false, true}) {
      EXPECT_TRUE(test_.RunUntilDone(
          ReadFinalStates(test_.world(), session_, serializable, facts.final_states), Seconds(60)));
    }
    leaders_.End();
    facts.healthy = leaders_.intervals();
    std::vector<checker::Report> reports = CheckEverything(test_.world(), test_.history(), facts);
    for (const auto& workload : workloads) {
      for (checker::Report& report : workload->Check()) reports.push_back(std::move(report));
    }
    EXPECT_EQ(test_.world().Problems(), std::vector<std::string>());
    return reports;
  }

 private:
  TestWorld test_;
  LeaderWatch leaders_{&test_.world()};
  Session session_;
};

void ExpectPass(const std::vector<checker::Report>& reports) {
  for (const checker::Report& report : reports) {
    EXPECT_TRUE(report.passed()) << ToString(report) << "\n" << report.explanation;
  }
}

class WorkloadTest : public testing::TestWithParam<WorkloadEntry> {};

// Each alone, but with a register next to it if it changes nothing itself.
TEST_P(WorkloadTest, PassesInAHealthyCluster) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Life life(seed);
    Workloads workloads;
    const auto add = [&](const WorkloadEntry& entry) {
      workloads.push_back(
          entry.make(&life.test().world(), &life.test().history(), Random(seed * 31)));
    };
    add(GetParam());
    if (GetParam().needs_company) add({.name = "register", .make = InWorld<MakeRegister>});
    life.Load(workloads, Seconds(20));
    ExpectPass(life.Judge(workloads));
    if (HasFailure()) return;
  }
}

INSTANTIATE_TEST_SUITE_P(All, WorkloadTest,
                         testing::ValuesIn(AllWorkloads().begin(), AllWorkloads().end()),
                         [](const auto& entry) {
                           std::string name(entry.param.name);
                           std::replace(name.begin(), name.end(), '-', '_');
                           return name;
                         });

TEST(WorkloadsTest, SeveralTogether) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Life life(seed);
    Random random(seed);
    const Workloads workloads = DrawWorkloads(&life.test().world(), &life.test().history(), random);
    life.Load(workloads, Seconds(15));
    ExpectPass(life.Judge(workloads));
  }
}

TEST(WorkloadsTest, TheSameSeedIsTheSameRun) {
  const auto hash = [](uint64_t seed) {
    Life life(seed);
    Random random(seed);
    const Workloads workloads = DrawWorkloads(&life.test().world(), &life.test().history(), random);
    life.Load(workloads, Seconds(5));
    return life.test().world().trace().hash();
  };
  EXPECT_EQ(hash(3), hash(3));
  EXPECT_NE(hash(3), hash(4));
}

TEST(WorkloadsTest, MayBeDestroyedAtAnyMoment) {
  Life life(5);
  Workloads workloads;
  for (const WorkloadEntry& entry : AllWorkloads()) {
    workloads.push_back(entry.make(&life.test().world(), &life.test().history(), Random(5)));
    workloads.back()->Start();
  }
  life.test().Run(Milliseconds(3210));
  workloads.clear();
  life.test().Run(Seconds(12));
}

TEST(WorkloadsTest, WatchersLeaveAMemberThatIsDownForGood) {
  for (const size_t lost : {0, 1, 2}) {
    SCOPED_TRACE(fmt::format("m{} is lost", lost + 1));
    Life life(1);
    World& world = life.test().world();
    Workloads workloads;
    workloads.push_back(MakeWatch(&world, &life.test().history(), Random(1)));
    workloads.push_back(MakeRegister(&world, &life.test().history(), Random(2)));
    world.scheduler().After(Seconds(5), [&] { world.Retire(lost); });
    life.Load(workloads, Seconds(15));
    ExpectPass(life.Judge(workloads));
  }
}

// Watchers that get one revision for each round trip, and are far behind when the load ends.
class SlowWatchersTest : public testing::Test {
 protected:
  static WorldOptions NarrowWindows() {
    WorldOptions options;
    options.network.delay_min = options.network.delay_max = Milliseconds(100);
    options.member.call_window_bytes = 64;
    options.member.store.watch.catch_up_revisions_max = 1;
    options.member.store.watch.response_bytes_max = 200;
    return options;
  }

  void SetUp() override {
    workloads_.push_back(MakeWatch(&world(), &life_.test().history(), Random(1)));
    workloads_[0]->SetPace({.clients = 12, .rest = [](const Session&) { return Milliseconds(1); }});
    workloads_[0]->Start();
    life_.test().Run(Seconds(90));
    workloads_[0]->StopLoad();
    ASSERT_TRUE(life_.test().RunUntil([this] { return workloads_[0]->idle(); }, Seconds(60)));
  }

  World& world() { return life_.test().world(); }
  checker::Report CatchUp() {
    EXPECT_TRUE(
        life_.test().RunUntilDone(workloads_[0]->FinalReads(life_.session()), Seconds(1200)));
    return workloads_[0]->Check().back();
  }

  Life life_{1, NarrowWindows()};
  Workloads workloads_;
};

// At most three clients catch up in turn, so at least one needs more than 30 s.
TEST_F(SlowWatchersTest, MayTakeLongWhileTheyAdvance) {
  const Instant began = world().scheduler().Now();
  ExpectPass({CatchUp()});
  EXPECT_GT(world().scheduler().Now() - began, Seconds(100));
}

TEST_F(SlowWatchersTest, FailIfTheyStandStill) {
  world().scheduler().After(Seconds(5), [this] {
    for (const size_t position : world().Members())
      world().EndMember(position, EndOfProcess::kKill);
  });
  EXPECT_EQ(CatchUp().anomaly, "watch-never-caught-up");
}

// Replaces the only voter by two others, and then changes the configuration document. The old voter
// is cut off, so it keeps running without knowing of its removal.
Co<void> ReplaceFirstMember(World& world, Session& session) {
  for (const size_t position : {1, 2}) {
    do {
      co_await session.Sleep(Seconds(10));
      const auto added =
          co_await session.MemberAdd(fmt::format("http://new{}:2380", position), false);
      if (added.ok())
        world.StartMember(world.AddMachine(raft::NodeId(added.response.member().id())));
    } while (world.size() <= position);
  }
  while (world.Voters().size() < 3) co_await session.Sleep(Seconds(1));
  co_await session.Sleep(Seconds(10));
  for (const size_t position : {1, 2}) {
    world.CutLink(0, position);
    world.CutLink(position, 0);
  }
  while (world.Serves(0)) {
    co_await session.Sleep(Seconds(10));
    session.GoTo(1);
    co_await session.MemberRemove(1);
  }
  session.GoTo(1);
  const auto put = co_await session.Put("config/shop", R"({"n": 7})");
  EXPECT_TRUE(put.ok());
}

TEST(WorkloadsTest, AReaderThatKnowsOnlyARemovedMemberIsNotLate) {
  Life life(1, {.voters = 1});
  World& world = life.test().world();
  const auto entry = std::ranges::find_if(
      AllWorkloads(), [](const WorkloadEntry& each) { return each.name == std::string("config"); });
  Workloads workloads;
  workloads.push_back(entry->make(&world, &life.test().history(), Random(1)));
  life.Load(workloads, Seconds(20));
  ASSERT_TRUE(life.test().RunUntilDone(ReplaceFirstMember(world, life.session()), Seconds(200)));
  ASSERT_TRUE(life.test().RunUntilDone(workloads[0]->FinalReads(life.session()), Seconds(120)));
  EXPECT_TRUE(world.IsUp(0));
  ExpectPass(workloads[0]->Check());
}

// The revision oracle declares a run with too few reads invalid.
TEST(WorkloadsTest, WriteOnceAloneReadsEnoughForTheClusterChecks) {
  TestWorld test(1);
  const auto workload = MakeWriteOnce(&test.world(), &test.history(), Random(1));
  workload->Start();
  ASSERT_TRUE(test.RunUntil([&] { return workload->Enough(); }, Seconds(120)));
  const auto is_read = [](const checker::KvOperation& operation) {
    return std::holds_alternative<etcdserverpb::RangeRequest>(operation.request) &&
           operation.outcome == checker::Outcome::kOk;
  };
  EXPECT_GE(std::ranges::count_if(test.history().kv(), is_read), 5);
  EXPECT_TRUE(EnoughForClusterChecks(test.history()));
}

TEST(HealthTest, ProbeServesThroughEveryMemberOrSaysWhoDoesNot) {
  TestWorld test(2);
  LivenessProbe all(&test.world(), &test.history(), {0, 1, 2}, Random(1));
  EXPECT_TRUE(test.RunUntil([&] { return all.done(); }, Seconds(20)));
  EXPECT_GT(all.served_ns(), 0);

  test.world().EndMember(1, EndOfProcess::kKill);
  LivenessProbe again(&test.world(), &test.history(), {0, 1}, Random(1));
  test.Run(Seconds(20));
  EXPECT_FALSE(again.done());
  EXPECT_EQ(again.Unserved(), "m2: connection refused");
}

TEST(HealthTest, LeaderWatchEndsAnIntervalWithItsLeader) {
  TestWorld test(2);
  LeaderWatch leaders(&test.world());
  ASSERT_TRUE(test.RunUntilLed());
  leaders.Begin();
  test.Run(Seconds(3));
  test.world().EndMember(test.world().leader()->id().value() - 1, EndOfProcess::kKill);
  test.Run(Seconds(10));
  leaders.End();
  ASSERT_EQ(leaders.intervals().size(), 2u);
  EXPECT_GE(leaders.intervals()[0].to_ns - leaders.intervals()[0].from_ns,
            Milliseconds(2500).count());
  EXPECT_GT(leaders.intervals()[1].from_ns, leaders.intervals()[0].to_ns);
}

TEST(HealthTest, LeaderWatchWaitsUntilTheLeaderHasAppliedWhatWasBeforeIt) {
  WorldOptions options;
  options.member.disk_read_one_in = 1;
  options.member.disk_read_time = Milliseconds(500);
  TestWorld test(2, options);
  LivenessProbe probe(&test.world(), &test.history(), {0, 1, 2}, Random(1));
  ASSERT_TRUE(test.RunUntil([&] { return probe.done(); }, Seconds(30)));
  for (const size_t member : {0, 1, 2}) {
    test.world().EndMember(member, EndOfProcess::kKill);
    test.world().StartMember(member);
  }
  LeaderWatch leaders(&test.world());
  leaders.Begin();
  ASSERT_TRUE(test.RunUntilLed());
  const int64_t led_ns = test.world().NowNs();
  test.Run(Seconds(10));
  leaders.End();
  ASSERT_EQ(leaders.intervals().size(), 1u);
  EXPECT_GE(leaders.intervals()[0].from_ns, led_ns + options.member.disk_read_time.count());
}

}  // namespace
}  // namespace conclave::sim
