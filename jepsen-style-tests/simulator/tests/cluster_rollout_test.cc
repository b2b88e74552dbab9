// Rollouts that the cluster's leader advances, across changes of leader.
#include "base/with_seeded_bug.h"
#include "client/documents/store/rollout_state.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/checker/config_rules.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"
#include "kvstore/proto/rollout.pb.h"

namespace conclave::sim {
namespace {

class ClusterRolloutTest : public ConfigTest {
 protected:
  void SetUp() override {
    Publish({{kCheckout, R"({"n": 1})"}});
    for (const char* name : {"lb1", "lb2"}) pair_.push_back(Open(name));
    Run(Seconds(1));
  }
  void Resume(int64_t wait_ms) {
    conclavepb::ConfigurationResumeRequest request;
    request.set_name(kCheckout);
    request.set_wait_ms(wait_ms);
    const auto resumed =
        Await(client("operator").Call("/conclavepb.Rollouts/Resume", request.SerializeAsString()));
    EXPECT_TRUE(resumed.ok()) << resumed.status();
  }
  // Begins a rollout of {"n": n}, and waits until its first stage has reached an instance.
  void HandOver(int n) {
    Publish({{kCheckout, json({{"n", n}}).dump()}},
            {.steps = ConfigSteps{.percent = {10, 50}, .bake = std::chrono::seconds(20)}});
    Resume(/*wait_ms=*/0);
    ASSERT_TRUE(RunUntil([&] { return Running(n) > 0; }));
    Run(Seconds(1));
  }
  // Leaves both instances with version 2, in a rollout that has stopped because a third is silent.
  void StopForEvidence() {
    PutByHand("config.seen/checkout@silent/1", R"({"version": 1, "state": "applied"})");
    Publish({{kCheckout, R"({"n": 2})"}},
            {.steps = ConfigSteps{.percent = {100}, .bake = std::chrono::seconds(1)}});
    Resume(/*wait_ms=*/3000);
    Run(Seconds(10));
    EXPECT_EQ(Controller(), "");
    EXPECT_EQ(Running(2), 2);
  }
  int64_t Running(int n) const {
    return std::ranges::count_if(pair_, [n](const JsonConfig& reader) {
      return *reader.Get() == json({{"n", n}});
    });
  }
  size_t Canary() const { return *pair_[0].Get() == json({{"n", 2}}) ? 0 : 1; }
  // Kills the leader, and starts it again when another member leads.
  void ReplaceLeader() {
    size_t old = 0;
    while (&world().member(old) != world().leader()) ++old;
    world().EndMember(old, EndOfProcess::kCrash);
    Run(Seconds(4));
    ASSERT_NE(world().leader(), nullptr);
    world().StartMember(old);
  }
  std::string Controller() {
    const auto election = Await(client("somebody").Commit(config::ReadElectionTxn(kCheckout)));
    return config::StateOfRollout({}, election.value(), 0).controller;
  }
  std::string Abandoned() { return Await(store().History(kCheckout)).value().front().abandoned; }
  // Returns what the checker finds once the rollout has had the time to end.
  std::string AnomalyAtRest() {
    Run(Seconds(60));
    const checker::ConfigObservation seen{.revision = pair_[0].state().revision,
                                          .value = pair_[0].Get()->dump(),
                                          .layer = "none",
                                          .at_rest = true};
    return checker::CheckConfigs({.name = kCheckout, .observations = {seen}, .publications = {}},
                                 world().events(), {.observations_min = 1, .publications_min = 0})
        .anomaly;
  }

  std::vector<JsonConfig> pair_;
};

TEST_F(ClusterRolloutTest, APairKeepsOneInstanceOutUntilTheEndAcrossLeaders) {
  HandOver(2);
  process("operator").Kill();
  ReplaceLeader();
  // The second stage adds no instance, and still bakes and advances.
  EXPECT_FALSE(RunUntil([&] { return Running(2) != 1; }, Seconds(35)));
  EXPECT_EQ(Controller(), "cluster");
  EXPECT_TRUE(RunUntil([&] { return Running(2) == 2; }, Seconds(10)));
  EXPECT_EQ(AnomalyAtRest(), "");
  EXPECT_EQ(Controller(), "");
}

TEST_F(ClusterRolloutTest, TheCheckerFindsANewLeaderThatDoesNotTakeOver) {
  const WithSeededBug bug(SeededBug::kRolloutNotTakenOver);
  HandOver(2);
  ReplaceLeader();
  EXPECT_EQ(AnomalyAtRest(), "config-stuck");
}

TEST_F(ClusterRolloutTest, ANewLeaderCountsAnInstanceThatVanished) {
  HandOver(2);
  process(Canary() == 0 ? "lb1" : "lb2").Kill();
  ReplaceLeader();
  Run(Seconds(15));
  EXPECT_THAT(Abandoned(), testing::HasSubstr("stopped reporting"));
}

TEST_F(ClusterRolloutTest, AnOutageOfAllMembersAbandonsNoRollout) {
  HandOver(2);
  for (size_t i = 0; i < world().size(); ++i) world().EndMember(i, EndOfProcess::kKill);
  Run(Seconds(60));
  for (size_t i = 0; i < world().size(); ++i) world().StartMember(i);
  EXPECT_TRUE(RunUntil([&] { return Running(2) == 2; }, Seconds(90)));
  EXPECT_EQ(Abandoned(), "");
}

TEST_F(ClusterRolloutTest, ASlowInstanceThatAnswersWithinTheWaitStopsNoRollout) {
  const std::string report = "config.seen/checkout@slow/1";
  PutByHand(report, R"({"version": 1, "state": "applied"})");
  Publish({{kCheckout, R"({"n": 2})"}},
          {.steps = ConfigSteps{.percent = {100}, .bake = std::chrono::seconds(1)}});
  Resume(/*wait_ms=*/30'000);
  Run(Seconds(28));
  ASSERT_EQ(Await(store().Read(kCheckout))->version, 1);
  PutByHand(report, R"({"version": 2, "state": "applied"})");
  Run(Seconds(10));
  EXPECT_EQ(Await(store().Read(kCheckout))->version, 2);
}

TEST_F(ClusterRolloutTest, TheLastInstanceDoesNotReplaceOneThatExited) {
  HandOver(2);
  const std::string canary = Canary() == 0 ? "lb1" : "lb2";
  const Keys reports = Keys::Prefix("config.seen/checkout@" + canary + "/");
  const std::string key = Await(client("somebody").List(reports)).value().pairs.at(0).key;
  PutByHand(key, R"({"version": 2, "state": "left"})");
  EXPECT_FALSE(RunUntil([&] { return Running(2) == 2; }, Seconds(60)));
}

TEST_F(ClusterRolloutTest, AClientControllerStandsByAndLearnsTheOutcome) {
  HandOver(2);
  Waiting<std::string> standby(store().Conduct(kCheckout));
  Run(Seconds(2));
  ReplaceLeader();
  EXPECT_EQ(Controller(), "cluster");
  pair_[Canary()].ReportFailing("the bank says no");
  ASSERT_TRUE(RunUntil([&] { return standby.done(); }, Seconds(10)));
  EXPECT_THAT(standby.result().value(), testing::HasSubstr("the bank says no"));
}

TEST_F(ClusterRolloutTest, AFailureAbandonsARolloutThatStoppedForEvidenceUnderAnotherLeader) {
  StopForEvidence();
  ReplaceLeader();
  PutByHand("config.seen/checkout@silent/1", R"({"version": 2, "state": "applied"})");
  Run(Seconds(100));
  EXPECT_EQ(Await(store().Read(kCheckout))->version, 1) << "it advances only after a resume";
  pair_[0].ReportFailing("the bank says no");
  EXPECT_TRUE(RunUntil([&] { return Running(1) == 2; }, Seconds(5)));
  EXPECT_THAT(Abandoned(), testing::HasSubstr("the bank says no"));
  EXPECT_EQ(AnomalyAtRest(), "");
}

TEST_F(ClusterRolloutTest, AClientControllerResumesARolloutThatStoppedForEvidence) {
  StopForEvidence();
  PutByHand("config.seen/checkout@silent/1", R"({"version": 2, "state": "applied"})");
  EXPECT_EQ(Await(store().Conduct(kCheckout)).value_or("error"), "");
  EXPECT_EQ(AnomalyAtRest(), "");
}

TEST_F(ClusterRolloutTest, TheCheckerFindsAStoppedRolloutWithoutSafeguards) {
  const WithSeededBug bug(SeededBug::kStoppedRolloutUnguarded);
  StopForEvidence();
  EXPECT_EQ(AnomalyAtRest(), "config-unguarded");
}

TEST_F(ClusterRolloutTest, TheCheckerFindsARolloutThatIsStuckOrUntried) {
  Publish({{"checkout@eu", "{}"}},
          {.steps = ConfigSteps{.percent = {50}, .bake = std::chrono::seconds(1)}});
  Resume(/*wait_ms=*/0);
  EXPECT_EQ(AnomalyAtRest(), "config-stuck");
  Resume(/*wait_ms=*/1000);
  EXPECT_EQ(AnomalyAtRest(), "") << "it has stopped, because no instance reads the layer";
  const WithSeededBug bug(SeededBug::kStageWithoutEvidence);
  Resume(/*wait_ms=*/1000);
  EXPECT_EQ(AnomalyAtRest(), "config-untried");
}

}  // namespace
}  // namespace conclave::sim
