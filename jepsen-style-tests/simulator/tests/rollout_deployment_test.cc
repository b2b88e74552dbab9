// Rollouts while their readers are deployed, scaled down or recycled, and the most similar cases in
// which the version makes them exit.
#include "base/with_seeded_bug.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"
#include "jepsen-style-tests/workload/config_fleet.h"

namespace conclave::sim {
namespace {

using checker::VersionEffect;
using testing::HasSubstr;

// The parameter says whether each start of an instance has a new name.
class RolloutDeploymentTest : public ConfigTest, public testing::WithParamInterface<bool> {
 protected:
  enum class Order { kSurge, kStopFirst };

  // Starts the fleet and a rollout, and waits until its first stage has reached an instance.
  void Begin(FleetOptions options, std::vector<int> percent = {10}) {
    options.configuration = kCheckout;
    options.fresh_names = GetParam();
    machines_ = options.machines;
    effect_ = options.effect;
    Publish({{kCheckout, R"({"n": 1})"}});
    const auto new_process = [this](const ProcessOptions& process) {
      return std::make_unique<ClientProcess>(&world(), next_end_++, process.random);
    };
    fleet_.emplace(&world(), new_process, Random(1), std::move(options));
    for (size_t machine = 0; machine < machines_; ++machine) fleet_->Start(machine);
    Run(Seconds(2));
    Publish({{kCheckout, R"({"n": 2})"}},
            {.steps = ConfigSteps{.percent = std::move(percent), .bake = kBake}});
    Conduct();
    ASSERT_TRUE(RunUntil([&] { return fleet_->Reached() > 0; }));
    Run(Seconds(1));
  }
  void Conduct() {
    if (conducting_.has_value()) conducting_->Cancel();
    conducting_.emplace(store().RunRollout(kCheckout, {.wait = std::chrono::seconds(10)}));
  }
  void Replace(size_t machine, Order order, Duration gap = Milliseconds(500)) {
    if (order == Order::kSurge) {
      fleet_->Start(machine);
      Run(gap);
      fleet_->StopOld(machine);
    } else {
      fleet_->Stop(machine);
      Run(gap);
      fleet_->Start(machine);
    }
    Run(Milliseconds(500));
  }
  void Deploy(Order order) {
    for (size_t machine = 0; machine < machines_; ++machine) Replace(machine, order);
  }
  // Interrupts the bake six times.
  void DeploySingleInstance() {
    Begin({.machines = 1});
    for (int round = 0; round < 6; ++round) {
      Run(Seconds(20));
      Deploy(round < 4 ? Order::kStopFirst : Order::kSurge);
    }
  }
  // Keeps replacing the instances until the controller returns, except for one outside the stage.
  void RecycleAllButOne() {
    Begin({.machines = 4});
    const size_t long_lived = (fleet_->Canaries().front() + 1) % machines_;
    for (size_t step = 0; step < 600 && !conducting_->done(); ++step) {
      if (step % machines_ != long_lived) Replace(step % machines_, Order::kStopFirst);
    }
    ASSERT_TRUE(conducting_->done());
  }
  void StopCanaries() {
    for (const size_t machine : fleet_->Canaries()) fleet_->Stop(machine);
    Run(Seconds(2));
  }
  // Returns why the rollout was abandoned or has stopped, or an empty string.
  std::string Outcome() {
    EXPECT_TRUE(RunUntil([&] { return conducting_->done(); }, 15 * kBake));
    if (!conducting_->done()) return "it is still running";
    return conducting_->result().value_or(std::string(conducting_->result().status().message()));
  }
  void ExpectToComplete() {
    EXPECT_FALSE(conducting_->done()) << "it must outlast the deployment: " << Outcome();
    EXPECT_EQ(Outcome(), "");
  }

  // Returns what the checker finds once the controller has returned.
  std::string Anomaly() {
    Outcome();
    return checker::CheckDeployment({.name = kCheckout,
                                     .staged_text = R"({"n": 2})",
                                     .effect = effect_,
                                     .machines = machines_,
                                     .first_stage = 1,
                                     .reached = fleet_->Reached()},
                                    world().events())
        .anomaly;
  }

  static constexpr std::chrono::seconds kBake{30};
  size_t machines_ = 0;
  VersionEffect effect_ = VersionEffect::kNone;
  End next_end_ = kFirstClient + 100;
  std::optional<ConfigFleet> fleet_;
  std::optional<Waiting<std::string>> conducting_;
};

INSTANTIATE_TEST_SUITE_P(Names, RolloutDeploymentTest, testing::Bool(),
                         [](const auto& fresh) { return fresh.param ? "Fresh" : "Same"; });

TEST_P(RolloutDeploymentTest, QuickDeploymentsInARowOnlyDelayIt) {
  Begin({.machines = 4}, {50});
  for (int round = 0; round < 5; ++round)
    Deploy(round % 3 == 0 ? Order::kSurge : Order::kStopFirst);
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, TheCheckerFindsAStrandedRollout) {
  const WithSeededBug bug(SeededBug::kDeploymentStrandsRollout);
  Begin({.machines = 4});
  for (int round = 0; round < 4; ++round) Deploy(Order::kStopFirst);
  StopCanaries();
  EXPECT_EQ(Anomaly(), "stranded");
}

TEST_P(RolloutDeploymentTest, TheCheckerFindsDeploymentsThatUseUpTheWait) {
  const WithSeededBug bug(SeededBug::kDeploymentsUseUpTheWait);
  DeploySingleInstance();
  EXPECT_EQ(Anomaly(), "stranded");
}

TEST_P(RolloutDeploymentTest, TheCheckerFindsAStageOfOnlyShortLivedInstances) {
  const WithSeededBug bug(SeededBug::kOldestInstanceNeverTried);
  RecycleAllButOne();
  EXPECT_EQ(Anomaly(), "stranded");
}

TEST_P(RolloutDeploymentTest, TheCheckerFindsABadVersionInForce) {
  const WithSeededBug bug(SeededBug::kStageWithoutEvidence);
  Begin({.machines = 4, .effect = VersionEffect::kExitsLate, .lifetime = Seconds(20)});
  EXPECT_EQ(Anomaly(), "bad-in-force");
}

TEST_P(RolloutDeploymentTest, TheCheckerFindsReplacementsThatSpreadABadVersion) {
  const WithSeededBug bug(SeededBug::kReplacementChosenByPlace);
  Begin({.machines = 6,
         .effect = VersionEffect::kExitsLate,
         .lifetime = Seconds(12),
         .supervised = true,
         .restart_delay = Seconds(1)});
  // An instance that keeps its name also keeps its place, and so is chosen again.
  EXPECT_EQ(Anomaly(), GetParam() ? "spread" : "");
}

TEST_P(RolloutDeploymentTest, DeploymentsOfASingleInstanceOnlyDelayIt) {
  DeploySingleInstance();
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, ANewControllerDoesNotTakeEarlierDeploymentsForACrashLoop) {
  Begin({.machines = 1});
  for (int round = 0; round < 4; ++round) {
    Run(Seconds(12));
    Deploy(Order::kStopFirst);
  }
  Conduct();
  Run(Seconds(5));
  ASSERT_FALSE(conducting_->done());
  const WithSeededBug bug(SeededBug::kReplayedExitsAreEarly);
  Conduct();
  EXPECT_THAT(Outcome(), HasSubstr("keeps restarting"));
}

TEST_P(RolloutDeploymentTest, AScaleDownOfTheWholeStageOnlyDelaysIt) {
  Begin({.machines = 6}, {50});
  StopCanaries();
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, AScaleDownThatAlsoHitsEachReplacementOnlyDelaysIt) {
  Begin({.machines = 12});
  std::set<size_t> running = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
  for (int step = 0; step < 4; ++step) {
    for (const size_t machine : fleet_->Canaries()) running.erase(machine);
    fleet_->Stop(running.extract(running.begin()).value());
    Run(Seconds(1));
    StopCanaries();
  }
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, ReplacementsContinueWhenTheFleetHasRecovered) {
  Begin({.machines = 6});
  for (int exits = 0; exits < 3; ++exits) StopCanaries();
  ASSERT_THAT(fleet_->Canaries(), testing::IsEmpty());
  for (size_t machine = 0; machine < machines_; ++machine) {
    if (fleet_->ValueOn(machine) == 0) fleet_->Start(machine);
  }
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, RecycledWorkersDoNotDelayIt) {
  Begin({.machines = 1});
  for (int second = 0; second < kBake.count(); ++second) {
    fleet_->RecycleWorker(0);
    Run(Seconds(1));
  }
  ASSERT_TRUE(conducting_->done());
  EXPECT_EQ(Outcome(), "");
}

TEST_P(RolloutDeploymentTest, AfterACompactionANewControllerStillSparesTheLastInstance) {
  Begin({.machines = 2});
  StopCanaries();
  const conclave::Client admin = client("admin");
  const auto put = Await(admin.Put("other", "key"));
  ASSERT_TRUE(put.ok());
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(put->revision);
  ASSERT_TRUE(Await(admin.Call("/etcdserverpb.KV/Compact", compaction.SerializeAsString())).ok());
  Conduct();
  EXPECT_THAT(Outcome(), HasSubstr("has stopped"));
  EXPECT_EQ(fleet_->Reached(), 1U);
  Deploy(Order::kSurge);
  Conduct();
  EXPECT_EQ(Outcome(), "");
}

TEST_P(RolloutDeploymentTest, OverlappingWorkersOfOneNameBakeItTogether) {
  Begin({.machines = 1});
  for (int worker = 0; worker < 5; ++worker) {
    EXPECT_TRUE(worker > 3 || !conducting_->done()) << "after " << worker << " workers";
    Run(Seconds(14));
    Replace(0, Order::kSurge, Seconds(2));
    if (conducting_->done()) break;
  }
  ASSERT_EQ(conducting_->done(), !GetParam());
  EXPECT_EQ(Outcome(), "");
}

TEST_P(RolloutDeploymentTest, ALongLivedInstanceBakesItAmongShortLivedOnes) {
  RecycleAllButOne();
  EXPECT_EQ(Outcome(), "");
}

TEST_P(RolloutDeploymentTest, TheOnlyCheckedInstanceIsDeployedAfterTheOthers) {
  Begin({.machines = 4, .checked = 1});
  for (size_t machine = machines_; machine-- > 0;) Replace(machine, Order::kSurge);
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, OtherInstancesDoNotStandInForTheCheckedOne) {
  Begin({.machines = 4, .checked = 1}, {75});
  fleet_->Stop(0);
  EXPECT_THAT(Outcome(), HasSubstr("no running instance reads the document with a health check"));
  fleet_->Start(0);
  Conduct();
  ExpectToComplete();
}

TEST_P(RolloutDeploymentTest, ACrashLoopAbandonsItHoweverFastTheRestartIs) {
  Begin({.machines = 6,
         .effect = VersionEffect::kKills,
         .lifetime = Seconds(2),
         .supervised = true,
         .restart_delay = Milliseconds(100)});
  EXPECT_THAT(Outcome(), HasSubstr("stopped reporting"));
  EXPECT_EQ(fleet_->Reached(), 1U);
}

TEST_P(RolloutDeploymentTest, ALoopOfOrderlyExitsAbandonsIt) {
  Begin({.machines = 6,
         .effect = VersionEffect::kExitsEarly,
         .lifetime = Seconds(2),
         .supervised = true,
         .restart_delay = Seconds(1)});
  EXPECT_THAT(Outcome(), HasSubstr("keeps restarting"));
  EXPECT_EQ(fleet_->Reached(), 2U);
}

TEST_P(RolloutDeploymentTest, ALoopOfTheOnlyCheckedInstanceReachesNoOther) {
  Begin({.machines = 4,
         .checked = 1,
         .effect = VersionEffect::kExitsEarly,
         .lifetime = Seconds(2),
         .supervised = true,
         .restart_delay = Seconds(3)});
  EXPECT_THAT(Outcome(), HasSubstr("keeps restarting"));
  EXPECT_EQ(fleet_->Reached(), 1U);
}

TEST_P(RolloutDeploymentTest, OverlappingLoopsAbandonIt) {
  Begin({.machines = 2,
         .effect = VersionEffect::kExitsEarly,
         .lifetime = Seconds(6),
         .supervised = true,
         .restart_delay = Milliseconds(100)},
        {100});
  Run(Seconds(2));
  Replace(0, Order::kStopFirst);
  EXPECT_THAT(Outcome(), HasSubstr("keeps restarting"));
}

TEST_P(RolloutDeploymentTest, LateExitsStopItAndStayOnTheRestartedMachines) {
  Begin({.machines = 6,
         .effect = VersionEffect::kExitsLate,
         .lifetime = Seconds(20),
         .supervised = true,
         .restart_delay = Seconds(1)});
  EXPECT_THAT(Outcome(), HasSubstr("for the whole bake time"));
  EXPECT_EQ(fleet_->Reached(), 2U);
}

TEST_P(RolloutDeploymentTest, ExitsWithoutRestartsStopItAfterThreeInstances) {
  Begin({.machines = 8, .effect = VersionEffect::kExitsLate, .lifetime = Seconds(20)});
  EXPECT_THAT(Outcome(), HasSubstr("those that exited with it have not returned"));
  EXPECT_EQ(fleet_->Reached(), 3U);
}

TEST_P(RolloutDeploymentTest, TheLastOfADeployedPairIsSpared) {
  Begin({.machines = 2, .effect = VersionEffect::kExitsLate, .lifetime = Seconds(20)});
  const size_t canary = fleet_->Canaries().front();
  Replace(canary, Order::kStopFirst);
  Replace(1 - canary, Order::kStopFirst);
  EXPECT_THAT(Outcome(), HasSubstr("has stopped"));
  EXPECT_EQ(fleet_->ValueOn(1 - canary), 1);
}

TEST_P(RolloutDeploymentTest, TheLastCheckedInstanceIsSpared) {
  Begin(
      {.machines = 6, .checked = 2, .effect = VersionEffect::kExitsLate, .lifetime = Seconds(20)});
  EXPECT_THAT(Outcome(), HasSubstr("has stopped"));
  EXPECT_EQ(fleet_->ValueOn(0) + fleet_->ValueOn(1), 1);
}

}  // namespace
}  // namespace conclave::sim
