// A configuration that is published and read concurrently. It is a document of feature flags whose
// two flags are always equal.
#include <fmt/format.h>

#include <chrono>
#include <string>

#include "conclave/config.h"
#include "conclave/config_store.h"
#include "conclave/flags.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

constexpr char kName[] = "stress";

std::string Document(int64_t number) {
  const std::string flag =
      fmt::format(R"({{"variants": {{"only": {}}}, "defaultVariant": "only"}})", number);
  return fmt::format(R"({{"flags": {{"a": {0}, "b": {0}}}}})", flag);
}

Operation OfStore(const char* name) {
  return {name, Ends::kInTime, {absl::StatusCode::kNotFound, absl::StatusCode::kAborted}};
}

void Publish(Actor& actor) {
  const ConfigChange change{.author = "stress", .reason = "test"};
  (void)actor.Take(
      OfStore("ConfigStore::Publish"),
      ConfigStore(actor.client()).Publish({{kName, Document(actor.NextNumber())}}, change));
}

void CheckDocument(const nlohmann::json& document) {
  if (document.at("flags").at("a") != document.at("flags").at("b")) {
    Fail("a configuration mixes two versions", document.dump());
  }
}

void ReadConfig(Actor& actor) {
  actor.Begin("Config::Open");
  const auto config = Config<nlohmann::json>::Open(
      actor.client(), kName,
      {.instance = std::to_string(actor.NextNumber()), .start_timeout = actor.client().timeout()});
  actor.End({"Config::Open", Ends::kInTime, {absl::StatusCode::kFailedPrecondition}},
            config.status());
  if (!config.ok()) return;
  config->OnChange([](const nlohmann::json&, const nlohmann::json& now) { CheckDocument(now); });
  Publish(actor);
  CheckDocument(*config->Get());
  if (config->state().refused) Fail("a valid configuration was rejected");
  if (actor.Sometimes(4)) config->ReportFailing("test");
}

void ReadFlags(Actor& actor) {
  actor.Begin("Flags::Open");
  const auto flags =
      Flags::Open(actor.client(), kName,
                  {.instance = std::to_string(actor.NextNumber()), .fallback = Document(1)});
  actor.End({"Flags::Open"}, flags.status());
  if (flags.ok() && flags->GetIntegerValue("a", 0) == 0) Fail("a flag is missing");
}

// Rolls a version out under a name of its own, which has no readers and so needs force.
void RollOut(Actor& actor) {
  const ConfigStore store(actor.client());
  const std::string name = fmt::format("rollout{}", actor.NextNumber());
  ConfigChange change{.author = "stress", .reason = "test"};
  for (const char* text : {R"({"n": 1})", R"({"n": 2})"}) {
    if (!actor.Take({"ConfigStore::Publish"}, store.Publish({{name, text}}, change)).ok()) return;
    change.steps = ConfigSteps{.percent = {50}, .bake = std::chrono::seconds(0)};
  }
  const Operation conduct{"ConfigStore::RunRollout",
                          Ends::kEventually,
                          {absl::StatusCode::kUnavailable, absl::StatusCode::kDeadlineExceeded}};
  (void)actor.Take(conduct, store.RunRollout(name, {.force = true}));
}

void UseConfiguration(Actor& actor) {
  Publish(actor);
  const ConfigStore store(actor.client());
  if (actor.Sometimes(2)) ReadConfig(actor);
  if (actor.Sometimes(4)) ReadFlags(actor);
  if (actor.Sometimes(16)) RollOut(actor);
  if (actor.Sometimes(4)) {
    (void)actor.Take(OfStore("ConfigStore::Read"), store.Read(kName));
    (void)actor.Take(OfStore("ConfigStore::History"), store.History(kName, 2));
    (void)actor.Take(OfStore("ConfigStore::Instances"), store.Instances(kName));
  }
  if (actor.Sometimes(8)) {
    (void)actor.Take(OfStore("ConfigStore::SetSchema"),
                     store.SetSchema(kName, R"({"type": "object"})"));
    (void)actor.Take(OfStore("ConfigStore::Rollback"),
                     store.Rollback(kName, 0, {.author = "stress", .reason = "test"}));
  }
}

}  // namespace

std::vector<Scenario> ConfigScenarios() { return {UseConfiguration}; }

}  // namespace conclave::stress
