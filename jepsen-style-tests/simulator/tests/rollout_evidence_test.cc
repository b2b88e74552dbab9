// The evidence on which a rollout advances: changed values, and health checks.
#include "base/with_seeded_bug.h"
#include "client/config/consumer.h"
#include "client/documents/store/reach.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/checker/config_rules.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

using testing::HasSubstr;

// A service whose health is a function of its value "n", and of the checks since it got that value.
class CheckedService : public config::Consumer {
 public:
  using Health = std::function<bool(int n, int checks)>;
  CheckedService(Health health, config::HealthPolicy policy)
      : health_(std::move(health)), policy_(policy) {}

  int n() const { return n_; }
  int highest() const { return highest_; }

  void OnOpen(std::function<void(std::string)>) override {}
  absl::StatusOr<std::shared_ptr<const void>> Accept(const config::Texts&,
                                                     const json& value) override {
    return std::make_shared<const int>(value.at("n").get<int>());
  }
  absl::Status Activate(const void* value) override {
    n_ = *static_cast<const int*>(value);
    highest_ = std::max(highest_, n_);
    checks_ = 0;
    return absl::OkStatus();
  }
  absl::Status CheckHealth() override {
    return health_(n_, checks_++) ? absl::OkStatus() : absl::UnknownError("it is down");
  }
  config::HealthPolicy health_policy() const override { return policy_; }
  config::ServiceFacts facts() const override { return {.has_health_check = true}; }
  void OnRejected(const std::string&) override {}
  void OnReadError(const absl::Status&, bool) override {}

 private:
  const Health health_;
  const config::HealthPolicy policy_;
  int n_ = 0;
  int highest_ = 0;
  int checks_ = 0;
};

class RolloutEvidenceTest : public ConfigTest {
 protected:
  static bool Always(int, int) { return true; }
  static bool OnlyWithOld(int n, int) { return n == 1; }

  void SetUp() override {
    Publish({{kCheckout, R"({"n": 1})"}, {"checkout@staging", R"({"n": 1})"}});
  }
  void Start(int count, const CheckedService::Health& health, config::HealthPolicy policy = {},
             const config::LayerList& layers = {}) {
    for (int i = 0; i < count; ++i) {
      const std::string name = "s" + std::to_string(services_.size());
      services_.push_back(std::make_shared<CheckedService>(health, policy));
      handles_.push_back(*Await(config::OpenWithConsumer(
          client(name), {.name = kCheckout, .layers = layers, .instance = name}, services_.back(),
          config::Presence::kInstance)));
    }
    Run(Seconds(10));
  }
  void StartWorkers(int count, const Options& options = {}) {
    for (int i = 0; i < count; ++i) {
      workers_.push_back(Open("worker" + std::to_string(workers_.size()), options));
    }
    Run(Seconds(1));
  }
  void Stage(const std::string& text = R"({"n": 2})", std::vector<int> percent = {10, 50}) {
    Publish({{kCheckout, text}}, {.steps = ConfigSteps{.percent = std::move(percent),
                                                       .bake = std::chrono::seconds(20)}});
  }
  // Returns why the rollout was abandoned or has stopped, or an empty string.
  std::string Outcome() {
    const auto outcome = Await(store().Conduct(kCheckout), Seconds(400));
    Run(Seconds(1));
    return outcome.value_or(std::string(outcome.status().message()));
  }
  void ExpectAbandonedAfterOneInstance() {
    EXPECT_THAT(Outcome(), HasSubstr("failing: it is down"));
    EXPECT_EQ(std::ranges::count(services_, 2, &CheckedService::highest), 1);
    EXPECT_EQ(std::ranges::count(services_, 2, &CheckedService::n), 0);
  }
  std::string Anomaly() {
    return checker::CheckConfigs({.name = kCheckout, .observations = {}, .publications = {}},
                                 world().events(), {.observations_min = 0, .publications_min = 0})
        .anomaly;
  }

  std::vector<std::shared_ptr<CheckedService>> services_;
  std::vector<internal::ConfigHandle> handles_;
  std::vector<JsonConfig> workers_;
};

TEST_F(RolloutEvidenceTest, AServiceThatCrashesAndRestartsBetweenChecksFails) {
  Start(10, [](int n, int checks) { return n == 1 || checks % 4 != 3; });
  Stage();
  ExpectAbandonedAfterOneInstance();
}

TEST_F(RolloutEvidenceTest, AStageEndsWithACheckHoweverLongTheIntervalIs) {
  Start(10, [](int n, int checks) { return n == 1 || checks == 0; },
        {.interval = Seconds(3600), .retries = 1});
  Stage();
  ExpectAbandonedAfterOneInstance();
  EXPECT_EQ(Anomaly(), "");
  const WithSeededBug bug(SeededBug::kStageWithoutLastCheck);
  Stage();
  EXPECT_EQ(Outcome(), "");
  EXPECT_EQ(Anomaly(), "config-unchecked");
}

TEST_F(RolloutEvidenceTest, AProcessThatDiesJustBeforeTheEndOfAStageIsNoEvidence) {
  const JsonConfig reader = Open("a");
  Stage(R"({"n": 2})", {100});
  Waiting<std::string> conducting(store().Conduct(kCheckout));
  Run(Seconds(19));
  process("a").Kill();
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(20)));
  EXPECT_THAT(conducting.result().value(), HasSubstr("stopped reporting"));
}

TEST_F(RolloutEvidenceTest, OneFailedCheckAndASlowStartOnlyDelayIt) {
  Start(2, [](int n, int checks) { return n == 1 || (checks > 8 && checks != 12); },
        {.start_period = Seconds(30)});
  Stage();
  EXPECT_EQ(Outcome(), "");
  EXPECT_EQ(Anomaly(), "");
}

TEST_F(RolloutEvidenceTest, AHealthyInstanceDoesNotCoverForOneThatKeepsFailing) {
  Start(1, Always);
  Start(1, [](int n, int checks) { return n == 1 || checks % 30 != 29; });
  Stage(R"({"n": 2})", {100});
  EXPECT_THAT(Outcome(), HasSubstr("s1 failing"));
}

TEST_F(RolloutEvidenceTest, TheFailedChecksOfEarlierStagesAreForgotten) {
  Start(1, [](int n, int checks) { return n == 1 || checks % 60 != 10; });
  Stage(R"({"n": 2})", {10, 20, 30, 40, 50});
  EXPECT_EQ(Outcome(), "");
}

TEST_F(RolloutEvidenceTest, InstancesThatWereDownBeforeAreNeitherFailuresNorEvidence) {
  Start(9, [](int, int) { return false; });
  EXPECT_EQ(StateOf("s0"), "failing");
  Stage();
  EXPECT_THAT(Outcome(), HasSubstr("has stopped at 10 %"));
  Start(1, Always);
  EXPECT_EQ(Outcome(), "");
}

TEST_F(RolloutEvidenceTest, AVersionThatRepairsAllInstancesCompletes) {
  Start(4, [](int n, int) { return n == 2; });
  Stage();
  EXPECT_EQ(Outcome(), "");
}

TEST_F(RolloutEvidenceTest, ARestartedReaderDoesNotExcuseAServiceThatWasHealthy) {
  PutByHand("config.seen/checkout@a/1", R"({"version": 1, "state": "applied"})");
  Stage();
  PutByHand("config.seen/checkout@a/2",
            R"({"version": 2, "state": "failing", "unhealthy_before": true})");
  EXPECT_THAT(Outcome(), HasSubstr("a failing"));
}

TEST_F(RolloutEvidenceTest, AnInstanceThatKeepsExitingInGoodOrderFails) {
  Stage();
  for (int exits = 0; exits < 3; ++exits) {
    EXPECT_THAT(Outcome(), HasSubstr("has stopped"));
    PutByHand("config.seen/checkout@a/1", R"({"version": 2, "state": "left"})");
    ASSERT_TRUE(Await(client("somebody").Delete("config.seen/checkout@a/1")).ok());
  }
  EXPECT_THAT(Outcome(), HasSubstr("a keeps restarting"));
}

TEST_F(RolloutEvidenceTest, AnOverriddenChangeAffectsNoInstance) {
  Start(2, Always, {}, {"staging"});
  Stage();
  EXPECT_THAT(Outcome(), HasSubstr("the change affects no running instance"));
  const WithSeededBug bug(SeededBug::kUnaffectedIsEvidence);
  EXPECT_EQ(Outcome(), "");
  EXPECT_EQ(Anomaly(), "config-unaffected");
}

TEST_F(RolloutEvidenceTest, TheFirstStageTriesEveryChangedValue) {
  Start(8, Always, {}, {"staging"});
  Start(2, OnlyWithOld);
  // The instances of staging get the harmless part.
  for (int version = 0; version < 5; ++version) {
    Stage(R"({"n": 2, "harmless": true})", {10});
    EXPECT_THAT(Outcome(), HasSubstr("1 of 1 instances that received a changed value"));
  }
}

TEST_F(RolloutEvidenceTest, TheFirstStageTakesAnInstanceWithAHealthCheck) {
  StartWorkers(12);
  Start(1, OnlyWithOld);
  for (int version = 0; version < 5; ++version) {
    Stage(R"({"n": 2})", {1});
    EXPECT_THAT(Outcome(), HasSubstr("1 of 1 instances that received it are unhealthy"));
  }
}

TEST_F(RolloutEvidenceTest, WorkersDoNotDiluteTheFailuresOfCheckedInstances) {
  StartWorkers(30);
  Start(1, OnlyWithOld);
  Stage(R"({"n": 2})", {90});
  EXPECT_THAT(Outcome(), HasSubstr("1 of 1 instances that received the document with a health"));
}

TEST_F(RolloutEvidenceTest, EachChangedLayerIsTriedWithAHealthCheck) {
  StartWorkers(8, {.layers = {"staging"}});
  Start(8, Always);
  Start(1, [](int n, int) { return n != 3; }, {}, {"staging"});
  for (int version = 0; version < 5; ++version) {
    Publish({{kCheckout, R"({"n": 2})"}, {"checkout@staging", R"({"n": 3})"}},
            {.steps = ConfigSteps{.percent = {1}, .bake = std::chrono::seconds(20)}});
    EXPECT_THAT(Outcome(), HasSubstr("s8 failing"));
  }
}

TEST_F(RolloutEvidenceTest, ACheckedInstanceThatWasDownBeforeStopsItUntilAnotherPasses) {
  StartWorkers(4);
  Start(1, [](int, int) { return false; });
  Stage();
  EXPECT_THAT(Outcome(), HasSubstr("no instance in the stage runs the document with a health"));
  Start(1, Always);
  EXPECT_EQ(Outcome(), "");
}

TEST_F(RolloutEvidenceTest, UnaffectedAndExcludedHealthChecksAreNotRequired) {
  StartWorkers(2, {.labels = {{"tier", "worker"}}});
  Start(1, OnlyWithOld, {}, {"staging"});
  Stage();
  EXPECT_EQ(Outcome(), "");
  Start(1, Always);
  Publish({{kCheckout, R"({"n": 3})"}},
          {.steps = ConfigSteps{
               .percent = {50}, .bake = std::chrono::seconds(5), .only = {{"tier", "worker"}}}});
  EXPECT_EQ(Outcome(), "");
}

TEST(ReachTest, FollowsProfilesAndRecognizesComments) {
  const std::string start = "db: local\n---\nspring.config.activate.on-profile: prod\ndb: ";
  const auto reach = [&](const std::string& end) {
    return config::ReachOf({"a.yaml",
                            "yaml",
                            {{"a.yaml", start + "good"}, {"a.yaml@prod", "{}"}},
                            {{"a.yaml", start + end}, {"a.yaml@prod", "{}"}}},
                           {{"host1"}, {"prod"}});
  };
  EXPECT_THAT(reach("bad").by_layers.at({"host1"}), testing::IsEmpty());
  EXPECT_THAT(reach("bad").by_layers.at({"prod"}), testing::ElementsAre(""));
  EXPECT_FALSE(reach("bad").is_layout_only);
  EXPECT_TRUE(reach("good # really").is_layout_only);
  EXPECT_THAT(reach("good # really").by_layers.at({"host1"}), testing::ElementsAre(""));
}

}  // namespace
}  // namespace conclave::sim
