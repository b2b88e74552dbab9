// When a service that is at rest may have an older configuration than the store
// (docs/guides/configuration.md).
#include "jepsen-style-tests/checker/config_rules.h"

#include <gtest/gtest.h>

namespace conclave::checker {
namespace {

TEST(ConfigRulesTest, AServiceMayRejectAGoodDocumentOnlyAfterItsProcessesDied) {
  EventLog log;
  log.Add(2, {{.key = "config/app", .value = R"({"n":1})", .create_revision = 2, .version = 1}},
          /*applied_ns=*/20);
  log.Add(3, {{.key = "config/app", .value = R"({"n":2})", .create_revision = 2, .version = 2}},
          /*applied_ns=*/30);
  const auto check = [&](bool has_refused, bool processes_died) {
    const ConfigObservation old_value{.revision = 2,
                                      .value = R"({"n":1})",
                                      .layer = "layer",
                                      .at_rest = true,
                                      .has_refused = has_refused,
                                      .processes_died = processes_died};
    return CheckConfigs({.name = "app", .observations = {old_value}, .publications = {}}, log,
                        {.observations_min = 1, .publications_min = 0});
  };
  EXPECT_EQ(check(/*has_refused=*/true, /*processes_died=*/true).verdict, Verdict::kPass);
  EXPECT_EQ(check(/*has_refused=*/true, /*processes_died=*/false).anomaly, "config-late");
  EXPECT_EQ(check(/*has_refused=*/false, /*processes_died=*/true).anomaly, "config-late");
}

TEST(ConfigRulesTest, AnAcknowledgedPublishMustChangeTheDocumentUnlessItIsARollout) {
  EventLog log;
  log.Add(2, {{.key = "config/app", .value = R"({"n":1})", .create_revision = 2, .version = 1}},
          20);
  const auto anomaly = [&](bool at_once) {
    const ConfigPublication lost{.based_on = 2, .text = R"({"n":2})", .at_once = at_once};
    return CheckConfigs({.name = "app", .observations = {}, .publications = {lost}}, log).anomaly;
  };
  EXPECT_EQ(anomaly(/*at_once=*/true), "config-lost-publish");
  EXPECT_EQ(anomaly(/*at_once=*/false), "");
}

TEST(ConfigRulesTest, AFirstPublishIsCheckedOnlyForItsEffect) {
  EventLog log;
  log.Add(2, {{.key = "config/app", .value = R"({"n":1})", .create_revision = 2, .version = 1}},
          20);
  log.Add(3, {{.key = "config/app", .value = R"({"n":2})", .create_revision = 2, .version = 2}},
          30);
  const auto anomaly = [&](const std::string& text) {
    const ConfigPublication first{.based_on = 0, .text = text, .at_once = true};
    return CheckConfigs({.name = "app", .observations = {}, .publications = {first}}, log).anomaly;
  };
  EXPECT_EQ(anomaly(R"({"n":2})"), "");
  EXPECT_EQ(anomaly(R"({"n":3})"), "config-lost-publish");
}

TEST(ConfigRulesTest, ARolloutNeedsAReaderOfEachChangedLayerUnlessItIsForced) {
  const auto anomaly = [](const std::string& stage, const std::string& report) {
    EventLog log;
    log.Add(2, {{.key = "config.stage/app", .value = stage, .create_revision = 2, .version = 1}},
            20);
    log.Add(3,
            {{.key = "config.seen/app@a/1", .value = report, .create_revision = 3, .version = 1}},
            30);
    log.Add(4,
            {{.key = "config/app@eu", .value = "{}", .create_revision = 4, .version = 1},
             {.key = "config.log/app", .value = "2", .create_revision = 4, .version = 1},
             {.key = "config.stage/app", .is_delete = true}},
            40);
    return CheckConfigs({.name = "app", .observations = {}, .publications = {}}, log,
                        {.observations_min = 0, .publications_min = 0})
        .anomaly;
  };
  const std::string stage = R"({"version":2})";
  EXPECT_EQ(anomaly(stage, R"({"version":2,"state":"applied","layers":["eu"]})"), "");
  EXPECT_EQ(anomaly(stage, R"({"version":2,"state":"applied"})"), "config-untried");
  EXPECT_EQ(anomaly(stage, R"({"version":2,"state":"trying","layers":["eu"]})"), "config-untried");
  EXPECT_EQ(anomaly(stage, R"({"version":1,"state":"applied","layers":["eu"]})"), "config-untried");
  EXPECT_EQ(anomaly(R"({"version":2,"force":true})", "{}"), "");
}

}  // namespace
}  // namespace conclave::checker
