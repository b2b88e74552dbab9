// Versions that reach their readers step by step, and what stops them.
#include "client/documents/store/reading.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

using testing::HasSubstr;

TEST(PlaceTest, TenPercentAreTenPercentAndTheSameOnes) {
  for (int64_t version = 1; version <= 20; ++version) {
    int part = 0;
    for (int i = 0; i < 1000; ++i) {
      const config::Instance instance{.name = "host" + std::to_string(i), .labels = {}};
      ConfigStage stage{.version = {.number = version}, .below = 1000};
      const bool takes = config::TakesPart(instance, "checkout", stage);
      part += takes ? 1 : 0;
      stage.below = 5000;
      EXPECT_TRUE(!takes || config::TakesPart(instance, "checkout", stage)) << "it only grows";
    }
    EXPECT_GE(part, 80) << version;
    EXPECT_LE(part, 120) << version;
  }
}

class RollOutTest : public ConfigTest {
 protected:
  static constexpr int kInstances = 20;

  void SetUp() override {
    Publish({{kCheckout, R"({"n": 1})"}});
    for (int i = 0; i < kInstances; ++i) {
      readers_.push_back(
          Open("i" + std::to_string(i), {.labels = {{"region", i < 10 ? "eu" : "us"}}}));
    }
    Run(Seconds(1));
  }
  // Begins a roll-out of {"n": 2}.
  void Stage(ConfigSteps steps) {
    EXPECT_EQ(Publish({{kCheckout, R"({"n": 2})"}},
                      {.author = "ada", .reason = "sale", .steps = std::move(steps)}),
              2);
  }
  Waiting<std::string> Conduct(const std::string& process) {
    return Waiting<std::string>(ConfigStore(client(process)).Conduct(kCheckout));
  }
  int HaveNew() const {
    int count = 0;
    for (const JsonConfig& reader : readers_) count += *reader.Get() == json({{"n", 2}}) ? 1 : 0;
    return count;
  }
  const JsonConfig* AnyWithNew() const {
    for (const JsonConfig& reader : readers_) {
      if (*reader.Get() == json({{"n", 2}})) return &reader;
    }
    return nullptr;
  }

  // Begins a rollout of the texts, with a stage of 10 % that bakes for 30 s.
  void StageTexts(std::map<std::string, std::optional<std::string>> texts, int fail_percent = 5) {
    Publish(std::move(texts),
            {.steps = ConfigSteps{
                 .percent = {10}, .bake = std::chrono::seconds(30), .fail_percent = fail_percent}});
  }
  // Returns the error of a controller, which must leave the rollout in place.
  std::string WhyItStops() {
    const auto outcome = Await(store().Conduct(kCheckout), Seconds(200));
    EXPECT_TRUE(absl::IsFailedPrecondition(outcome.status())) << outcome.status();
    EXPECT_TRUE(Await(store().Read(kCheckout))->stage.has_value());
    return std::string(outcome.status().message());
  }
  // Returns the outcome of a controller.
  std::string Finish(ConfigRolloutOptions options = {}) {
    const auto outcome = Await(store().RunRollout(kCheckout, std::move(options)), Seconds(200));
    return outcome.ok() ? *outcome : outcome.status().ToString();
  }
  // Returns the name of an instance that no stage of version 2 below 95 % selects by its place.
  static std::string LateInstance() {
    for (int i = 0;; ++i) {
      std::string name = "late" + std::to_string(i);
      if (config::PlaceInStage(kCheckout, 2, name) >= 9500) return name;
    }
  }
  void ReportByHand(const std::string& instance, const json& report) {
    PutByHand("config.seen/checkout@" + instance + "/1", report.dump());
  }

  std::vector<JsonConfig> readers_;
};

TEST_F(RollOutTest, AVersionComesStepByStep) {
  Stage({.percent = {10, 50}, .bake = std::chrono::seconds(30)});
  Run(Seconds(60));
  EXPECT_EQ(HaveNew(), 0) << "while nobody conducts it stands still";
  const auto refused = Await(store().Publish({{kCheckout, "{}"}}, {.author = "bob"}));
  EXPECT_THAT(std::string(refused.status().message()),
              HasSubstr("version 2 by ada (sale) is being"));
  Waiting<std::string> conducting = Conduct("conductor");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > 0; }, Seconds(10)));
  Run(Seconds(10));
  const int first = HaveNew();
  EXPECT_GE(first, 1);
  EXPECT_LE(first, 6);
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > first; }, Seconds(40)));
  Run(Seconds(10));
  EXPECT_GE(HaveNew(), 5);
  EXPECT_LE(HaveNew(), 15);
  EXPECT_FALSE(conducting.done());
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(40)));
  ASSERT_TRUE(conducting.result().ok()) << conducting.result().status();
  EXPECT_EQ(*conducting.result(), "");
  EXPECT_TRUE(RunUntil([&] { return HaveNew() == kInstances; }, Seconds(5)));
  EXPECT_EQ(readers_[0].state().version, 2);
  EXPECT_EQ(Await(store().Read(kCheckout))->version, 2);
}

TEST_F(RollOutTest, OnlyThoseWithTheLabelsTakePart) {
  Stage({.percent = {100}, .bake = std::chrono::seconds(30), .only = {{"region", "eu"}}});
  Waiting<std::string> conducting = Conduct("conductor");
  Run(Seconds(20));
  for (int i = 0; i < kInstances; ++i) {
    EXPECT_EQ(*readers_[static_cast<size_t>(i)].Get(), json({{"n", i < 10 ? 2 : 1}})) << i;
  }
}

TEST_F(RollOutTest, FailuresRestoreTheOldVersionEvenIfTheConductorIsKilled) {
  Stage({.percent = {50}, .bake = std::chrono::seconds(300), .fail_percent = 20});
  Waiting<std::string> first = Conduct("first");
  Waiting<std::string> second = Conduct("second");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() >= 5; }, Seconds(10)));
  Run(Seconds(5));
  const int had = HaveNew();
  process("first").Kill();
  int reports = 0;
  for (const JsonConfig& reader : readers_) {
    if (*reader.Get() != json({{"n", 2}}) || reports * 100 > 20 * had) continue;
    reader.ReportFailing("the bank says no");
    ++reports;
  }
  EXPECT_TRUE(RunUntil([&] { return HaveNew() == 0; }, Seconds(5)));
  ASSERT_TRUE(RunUntil([&] { return second.done(); }, Seconds(5)));
  EXPECT_THAT(*second.result(), HasSubstr("the bank says no"));
  const auto history = Await(store().History(kCheckout));
  ASSERT_TRUE(history.ok());
  EXPECT_EQ(history->front().number, 2);
  EXPECT_THAT(history->front().abandoned, HasSubstr("the bank says no"));
  EXPECT_EQ(Publish({{kCheckout, R"({"n": 3})"}}), 3) << "its number is not used again";
}

TEST_F(RollOutTest, ProcessesThatVanishCountAsTrouble) {
  Stage({.percent = {10}, .bake = std::chrono::seconds(300), .fail_percent = 5});
  Waiting<std::string> conducting = Conduct("conductor");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > 0; }, Seconds(10)));
  Run(Seconds(2));
  for (int i = 0; i < kInstances; ++i) {
    if (&readers_[static_cast<size_t>(i)] == AnyWithNew()) process("i" + std::to_string(i)).Kill();
  }
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(20)));
  EXPECT_THAT(*conducting.result(), HasSubstr("stopped reporting"));
}

TEST_F(RollOutTest, PausesOfReadersAndOfAllMembersAreNoTrouble) {
  Stage({.percent = {10}, .bake = std::chrono::seconds(60), .fail_percent = 5});
  Waiting<std::string> conducting = Conduct("conductor");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > 0; }, Seconds(10)));
  for (int round = 0; round < 3; ++round) {
    Run(Seconds(4));
    for (int i = 0; i < kInstances; ++i) process("i" + std::to_string(i)).Pause();
    Run(Seconds(5));
    for (int i = 0; i < kInstances; ++i) process("i" + std::to_string(i)).Resume();
    Run(Seconds(4));
    for (size_t i = 0; i < world().size(); ++i) world().member(i).lane().Pause();
    Run(Seconds(5));
    for (size_t i = 0; i < world().size(); ++i) world().member(i).lane().Resume();
  }
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(120)));
  EXPECT_TRUE(RunUntil([&] { return HaveNew() == kInstances; }, Seconds(5)))
      << *conducting.result();
}

TEST_F(RollOutTest, ARollbackOrAChangeByHandEndsIt) {
  Stage({.percent = {50}, .bake = std::chrono::seconds(300)});
  Waiting<std::string> conducting = Conduct("conductor");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > 0; }, Seconds(10)));
  const auto back = Await(store().Rollback(kCheckout, 0, {.author = "bob", .reason = "too early"}));
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(*back, 1);
  EXPECT_TRUE(RunUntil([&] { return HaveNew() == 0 && conducting.done(); }, Seconds(5)));
  EXPECT_THAT(*conducting.result(), HasSubstr("rolled back by bob: too early"));

  EXPECT_EQ(Publish({{kCheckout, R"({"n": 2})"}}, {.steps = ConfigSteps{.percent = {50}}}), 3);
  Waiting<std::string> again = Conduct("conductor");
  ASSERT_TRUE(RunUntil([&] { return HaveNew() > 0; }, Seconds(10)));
  PutByHand("config/checkout", R"({"n": 9})");
  for (const JsonConfig& reader : readers_) EXPECT_TRUE(Reaches(reader, {{"n", 9}}));
  ASSERT_TRUE(RunUntil([&] { return again.done(); }, Seconds(5)));
  EXPECT_THAT(*again.result(), HasSubstr("changed during the rollout"));
}

TEST_F(RollOutTest, AMistypedLabelStopsItUntilAReaderMatches) {
  Stage({.percent = {50}, .bake = std::chrono::seconds(5), .only = {{"region", "EU"}}});
  EXPECT_THAT(WhyItStops(), HasSubstr("no instance has the labels region=EU (labels in use: "
                                      "region=eu, region=us)"));
  EXPECT_EQ(HaveNew(), 0);
  const JsonConfig matching = Open("matching", {.labels = {{"region", "EU"}}});
  EXPECT_EQ(Finish(), "");
}

TEST_F(RollOutTest, ItStopsWithoutReadersUntilItIsForced) {
  readers_.clear();
  Run(Seconds(2));
  Stage({.percent = {50}, .bake = std::chrono::seconds(5)});
  EXPECT_THAT(WhyItStops(), HasSubstr("no running instance"));
  EXPECT_EQ(Finish({.force = true}), "");
  EXPECT_EQ(Await(store().Read(kCheckout))->version, 2);
  EXPECT_EQ(Finish({.version = 2}), "") << "the outcome of a rollout that has ended";
}

TEST_F(RollOutTest, AddedAndDeletedLayersNeedTheirReaders) {
  const JsonConfig us = Open("us", {.layers = {"us"}});
  StageTexts({{"checkout@eu", R"({"n": 2})"}, {"checkout@us", "{}"}});
  EXPECT_THAT(WhyItStops(), HasSubstr("no instance reads the layer eu (layers in use: us)"));
  EXPECT_EQ(Finish({.force = true}), "");
  StageTexts({{"checkout@eu", std::nullopt}});
  EXPECT_THAT(WhyItStops(), HasSubstr("the layer eu"));
  const JsonConfig eu = Open("eu", {.layers = {"eu"}});
  EXPECT_EQ(Finish(), "");
  EXPECT_EQ(*eu.Get(), json({{"n", 1}}));
}

TEST_F(RollOutTest, TheOnlyReaderOfALayerJoinsTheFirstStageWithoutWideningIt) {
  const JsonConfig late = Open(LateInstance(), {.layers = {"eu"}});
  StageTexts({{kCheckout, R"({"n": 2})"}, {"checkout@eu", R"({"eu": 1})"}});
  Waiting<std::string> conducting = Conduct("conductor");
  EXPECT_TRUE(Reaches(late, {{"n", 2}, {"eu", 1}}));
  Run(Seconds(20));
  EXPECT_LE(HaveNew(), 6);
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(20)));
  EXPECT_EQ(conducting.result().value_or("error"), "");
}

TEST_F(RollOutTest, OtherInstancesDoNotDiluteTheFailuresOfALayer) {
  const JsonConfig eu = Open("eu", {.layers = {"eu"}});
  StageTexts({{"checkout@eu", R"({"n": 2})"}}, /*fail_percent=*/60);
  Waiting<std::string> conducting = Conduct("conductor");
  ASSERT_TRUE(Reaches(eu, {{"n", 2}}));
  Run(Seconds(5));
  eu.ReportFailing("reload failed");
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(5)));
  EXPECT_THAT(*conducting.result(), HasSubstr("1 of 1 instances that received the layer eu"));
}

TEST_F(RollOutTest, AReplacementReaderJoinsTheStageAndBakesInFull) {
  // The client outlives the reader, so that the reader can report that it leaves.
  const conclave::Client kept = client("first");
  std::optional<JsonConfig> first(*Await(Opening(kept, "first", {.layers = {"eu"}})));
  StageTexts({{"checkout@eu", R"({"n": 2})"}});
  Waiting<std::string> conducting = Conduct("conductor");
  Run(Seconds(20));
  first.reset();
  Run(Seconds(20));
  const JsonConfig second = Open(LateInstance(), {.layers = {"eu"}});
  ASSERT_TRUE(Reaches(second, {{"n", 2}}));
  Run(Seconds(28));
  EXPECT_FALSE(conducting.done());
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(5)));
  EXPECT_EQ(conducting.result().value_or("error"), "");
}

TEST_F(RollOutTest, AVersionThatMakesReadersExitDoesNotReachThemAll) {
  readers_.clear();
  const auto name = [](int i) { return "quitter" + std::to_string(i); };
  for (int i = 0; i < 10; ++i) {
    ReportByHand(name(i), {{"version", 1}, {"state", "applied"}, {"layers", json::array()}});
  }
  Stage({.percent = {1}, .bake = std::chrono::seconds(30)});
  Waiting<std::string> conducting = Conduct("conductor");
  std::set<int> exited;
  for (int round = 0; round < 12; ++round) {
    Run(Seconds(2));
    const auto stored = Await(client("somebody").Get("config.stage/checkout"));
    const config::Stage stage = config::ParseStage(stored.value().value().value).value();
    for (int i = 0; i < 10; ++i) {
      if (!config::TakesPart({.name = name(i), .labels = {}}, kCheckout, stage)) continue;
      if (exited.insert(i).second) ReportByHand(name(i), {{"version", 2}, {"state", "left"}});
    }
  }
  EXPECT_EQ(exited.size(), 3u);
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(100)));
  EXPECT_TRUE(absl::IsFailedPrecondition(conducting.result().status()));
}

TEST_F(RollOutTest, TheBakeTimeBeginsWhenTheLastInstanceHasAnswered) {
  ReportByHand("slow", {{"version", 1}, {"state", "applied"}});
  Stage({.percent = {100}, .bake = std::chrono::seconds(20)});
  Waiting<std::string> conducting = Conduct("conductor");
  Run(Seconds(30));
  ReportByHand("slow", {{"version", 2}, {"state", "applied"}});
  Run(Seconds(19));
  EXPECT_FALSE(conducting.done());
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(5)));
  EXPECT_EQ(conducting.result().value_or("error"), "");
}

TEST_F(RollOutTest, EachInstanceOfADeploymentGetsTheWholeWaitToStart) {
  const auto name = [](int i) { return "starting" + std::to_string(i); };
  ReportByHand(name(0), {{"version", 1}, {"state", "applied"}});
  Stage({.percent = {100}, .bake = std::chrono::seconds(5)});
  Waiting<std::string> conducting = Conduct("conductor");
  for (int i = 1; i <= 4; ++i) {
    Run(Seconds(40));
    ReportByHand(name(i), {{"version", 2}, {"state", "trying"}});
    ReportByHand(name(i - 1), {{"version", 2}, {"state", "applied"}});
  }
  Run(Seconds(55));
  EXPECT_FALSE(conducting.done());
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(10)));
  EXPECT_THAT(conducting.result().status().ToString(), HasSubstr("from starting4"));
}

TEST_F(RollOutTest, ShortJobsAmongLastingReadersAreNoCrashLoop) {
  Stage({.percent = {100}, .bake = std::chrono::seconds(30), .fail_percent = 0});
  Waiting<std::string> conducting = Conduct("conductor");
  for (int job = 0; job < 5; ++job) {
    Run(Seconds(1));
    ReportByHand("job" + std::to_string(job), {{"version", 2}, {"state", "applied"}});
    Run(Seconds(1));
    ReportByHand("job" + std::to_string(job), {{"version", 2}, {"state", "left"}});
  }
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }, Seconds(30)));
  EXPECT_EQ(conducting.result().value_or("error"), "");
}

TEST_F(RollOutTest, ItStopsIfItsOnlyReaderKeepsRestarting) {
  readers_.clear();
  ReportByHand("only", {{"version", 1}, {"state", "applied"}});
  Stage({.percent = {100}, .bake = std::chrono::seconds(20)});
  Waiting<std::string> conducting = Conduct("conductor");
  for (int restart = 0; restart < 15 && !conducting.done(); ++restart) {
    ReportByHand("only", {{"version", 2}, {"state", "left"}});
    ReportByHand("only", {{"version", 2}, {"state", "applied"}});
    Run(Seconds(10));
  }
  ASSERT_TRUE(conducting.done());
  EXPECT_THAT(conducting.result().status().ToString(), HasSubstr("for the whole bake time"));
}

TEST_F(RollOutTest, AReaderOfAnEarlierReleaseIsEvidenceForTheDocumentOnly) {
  readers_.clear();
  ReportByHand("old", {{"version", 2}, {"state", "applied"}});
  Stage({.percent = {10}, .bake = std::chrono::seconds(5)});
  EXPECT_EQ(Finish(), "");
  ReportByHand("old", {{"version", 3}, {"state", "applied"}});
  StageTexts({{"checkout@eu", "{}"}});
  EXPECT_THAT(WhyItStops(), HasSubstr("1 of 1 instances do not report their layers"));
}

TEST_F(RollOutTest, AnInstanceOutsideTheStageIsNoEvidence) {
  readers_.clear();
  ReportByHand(LateInstance(), {{"version", 2}, {"state", "applied"}});
  ReportByHand("inside", {{"version", 2}, {"state", "rejected"}});
  StageTexts({{kCheckout, "{}"}}, /*fail_percent=*/100);
  EXPECT_THAT(WhyItStops(), HasSubstr("no instance in the stage runs the document"));
}

TEST_F(RollOutTest, AStandbyControllerAlsoLearnsOfAnInstanceThatNeverAnswers) {
  ReportByHand("silent", {{"version", 1}, {"state", "applied"}});
  Stage({.percent = {100}, .bake = std::chrono::seconds(5)});
  const auto reason = std::make_shared<std::string>();
  Waiting<std::string> elected(
      ConfigStore(client("elected"))
          .RunRollout(kCheckout, {.wait = std::nullopt,
                                  .waiting = [reason](const std::string& now) { *reason = now; }}));
  Run(Seconds(5));
  EXPECT_EQ(*reason, "no result for version 2 from silent");
  EXPECT_THAT(WhyItStops(), HasSubstr("stopped at 100 %: no result for version 2 from silent"));
  EXPECT_FALSE(elected.done());
  ReportByHand("silent", {{"version", 2}, {"state", "applied"}});
  Run(Seconds(4));
  EXPECT_FALSE(elected.done()) << "the bake time begins with the last answer";
  ASSERT_TRUE(RunUntil([&] { return elected.done(); }, Seconds(5)));
  EXPECT_EQ(elected.result().value_or("error"), "");
}

TEST_F(RollOutTest, AForcedRolloutIsAbandonedAfterAFailureThatHasPassed) {
  Stage({.percent = {100}, .bake = std::chrono::seconds(30), .fail_percent = 0});
  ReportByHand("flaky", {{"version", 2}, {"state", "failing"}, {"reason", "reload failed"}});
  ReportByHand("flaky", {{"version", 2}, {"state", "applied"}});
  EXPECT_THAT(Finish({.force = true}), HasSubstr("flaky failing: reload failed"));
}

// A report that is stored before the version is in force must abandon the rollout, however late.
TEST_F(RollOutTest, AFailureInTheLastMomentAbandonsIt) {
  readers_.clear();
  const conclave::Client writer = client("writer");
  ASSERT_TRUE(Await(writer.Put("connected", "")).ok());
  int abandoned = 0;
  int completed = 0;
  for (int version = 2; completed == 0; ++version) {
    ASSERT_LT(version, 500);
    const json applied{{"version", version}, {"state", "applied"}};
    const json failing{{"version", version}, {"state", "failing"}};
    ReportByHand("a", applied);
    Publish({{kCheckout, std::to_string(version)}},
            {.steps = ConfigSteps{.percent = {100}, .bake = std::chrono::seconds(1)}});
    const auto began = std::make_shared<bool>(false);
    Waiting<std::string> conducting(store().Conduct(
        kCheckout, [began](const ConfigStage& stage, const std::vector<ConfigInstance>&) {
          *began = stage.percent == 100;
        }));
    ASSERT_TRUE(RunUntil([&] { return *began; }));
    Run(Milliseconds(990 + version));
    const auto stored = Await(writer.Put("config.seen/checkout@a/1", failing.dump()));
    ASSERT_TRUE(stored.ok() && RunUntil([&] { return conducting.done(); }));
    const bool in_force = conducting.result().value_or("error").empty();
    ++(in_force ? completed : abandoned);
    if (in_force) {
      EXPECT_LT(Await(store().Read(kCheckout))->revision, stored->revision);
    }
  }
  EXPECT_GT(abandoned, 0);
}

}  // namespace
}  // namespace conclave::sim
