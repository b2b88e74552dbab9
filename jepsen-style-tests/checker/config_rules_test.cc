// When a service that is at rest may have an older configuration than the store
// (docs/configuration.md).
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

}  // namespace
}  // namespace conclave::checker
