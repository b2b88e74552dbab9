// The seeded bugs of configurations that no checker of a workload sees, each with it and without
// it.
#include "base/with_seeded_bug.h"
#include "client/documents/store/reading.h"
#include "jepsen-style-tests/checker/config_rules.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

class ConfigSeededBugsTest : public ConfigTest {
 protected:
  // Of those that take part in a step of 10 %, how many do so in one of 50 %.
  static bool TakesPartAgain() {
    for (int i = 0; i < 1000; ++i) {
      const config::Instance instance{.name = std::to_string(i), .labels = {}};
      ConfigStage stage{.version = {.number = 7}, .below = 1000};
      const bool first = config::TakesPart(instance, kCheckout, stage);
      stage.below = 5000;
      if (first && !config::TakesPart(instance, kCheckout, stage)) return false;
    }
    return true;
  }

  // What a reader has after its document was changed by hand amid a roll-out.
  json ValueAfterHandWork() {
    Publish({{kCheckout, "1"}});
    const JsonConfig config = Open("a");
    Publish({{kCheckout, "2"}}, {.steps = ConfigSteps{.percent = {100}}});
    Waiting<std::string> conducting(ConfigStore(client("conductor")).Conduct(kCheckout));
    EXPECT_TRUE(Reaches(config, 2));
    conducting.Cancel();
    Run(Seconds(5));
    PutByHand("config/checkout", "3");
    Run(Seconds(5));
    const json value = *config.Get();
    EXPECT_TRUE(Await(client("somebody").Delete("config.stage/checkout")).ok());
    return value;
  }

  // A reader dies of a staged version while nobody conducts; whether the next conductor counts it.
  bool CountsTheDead(const std::string& reader) {
    Publish({{kCheckout, "1"}});
    const JsonConfig config = Open(reader);
    const JsonConfig other = Open(reader + "2");
    Publish({{kCheckout, "2"}}, {.steps = ConfigSteps{.percent = {100}, .fail_percent = 10}});
    Waiting<std::string> first(ConfigStore(client(reader + "first")).Conduct(kCheckout));
    EXPECT_TRUE(Reaches(config, 2) && Reaches(other, 2));
    Run(Seconds(2));
    process(reader + "first").Kill();
    process(reader).Kill();
    Run(Seconds(20));
    Waiting<std::string> second(ConfigStore(client("second")).Conduct(kCheckout));
    Run(Seconds(10));
    const bool counted = second.done();
    if (!counted) {
      EXPECT_TRUE(Await(store().Rollback(kCheckout, 0, {})).ok());
    }
    return counted;
  }

  // Rolls out a layer that the only reader does not take, and returns what the checker finds.
  std::string AnomalyOfUnreadLayer(const std::string& reader) {
    Publish({{kCheckout, "{}"}});
    const JsonConfig config = Open(reader);
    Publish({{"checkout@eu", R"({"n": 1})"}},
            {.steps = ConfigSteps{.percent = {100}, .bake = std::chrono::seconds(1)}});
    if (!Await(store().Conduct(kCheckout)).ok()) {
      EXPECT_TRUE(Await(store().Rollback(kCheckout, 0, {})).ok());
    }
    return checker::CheckConfigs({.name = kCheckout, .observations = {}, .publications = {}},
                                 world().events(), {.observations_min = 0, .publications_min = 0})
        .anomaly;
  }
};

TEST_F(ConfigSeededBugsTest, StagePlaceMoves) {
  EXPECT_TRUE(TakesPartAgain());
  const WithSeededBug bug(SeededBug::kStagePlaceMoves);
  EXPECT_FALSE(TakesPartAgain());
}

TEST_F(ConfigSeededBugsTest, StageOutlivesItsBase) {
  EXPECT_EQ(ValueAfterHandWork(), 3);
  const WithSeededBug bug(SeededBug::kStageOutlivesItsBase);
  EXPECT_NE(ValueAfterHandWork(), 3);
}

TEST_F(ConfigSeededBugsTest, ConductorForgets) {
  EXPECT_TRUE(CountsTheDead("a"));
  const WithSeededBug bug(SeededBug::kConductorForgets);
  EXPECT_FALSE(CountsTheDead("b"));
}

TEST_F(ConfigSeededBugsTest, StageWithoutEvidence) {
  EXPECT_EQ(AnomalyOfUnreadLayer("a"), "");
  const WithSeededBug bug(SeededBug::kStageWithoutEvidence);
  EXPECT_EQ(AnomalyOfUnreadLayer("b"), "config-untried");
}

}  // namespace
}  // namespace conclave::sim
