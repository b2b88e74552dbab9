// Configurations and feature flags as of release 437198c (see program.cc).
#include <conclave/config.h>
#include <conclave/config_store.h>
#include <conclave/flags.h>

#include <chrono>
#include <cstdint>
#include <future>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using conclave::ConfigSource;
using conclave::FlagValue;
using released::Must;

void UseStoreValues() {
  const conclave::ConfigTexts texts{{"name", "text"}};
  const conclave::ConfigLabels labels{{"zone", "a"}};
  const conclave::ConfigVersion version{1, texts, "author", "time", "reason", 2, "why", true};
  EXPECT(version.number == 1 && version.documents == texts && version.author == "author" &&
         version.time == "time" && version.reason == "reason" && version.restores == 2 &&
         version.abandoned == "why" && version.by_hand);
  const conclave::ConfigStage stage{version, 1, 2, 3, {4}, 5, 6, labels};
  EXPECT(stage.version == version && stage.base == 1 && stage.percent == 2 && stage.below == 3 &&
         stage.steps[0] == 4 && stage.bake_s == 5 && stage.fail_percent == 6 &&
         stage.only == labels);
  const conclave::ConfigInstance instance{"name", 1, "state", "reason", labels};
  EXPECT(instance.name == "name" && instance.version == 1 && instance.state == "state" &&
         instance.reason == "reason" && instance.labels == labels &&
         instance != conclave::ConfigInstance());
  const conclave::ConfigContents contents{1, 2, texts, "schema", stage};
  EXPECT(contents.version == 1 && contents.revision == 2 && contents.documents == texts &&
         contents.schema == "schema" && contents.stage == stage);
  const conclave::ConfigSteps steps{{1}, std::chrono::seconds(2), 3, labels};
  EXPECT(steps.percent[0] == 1 && steps.bake.count() == 2 && steps.fail_percent == 3 &&
         steps.only == labels);
  const conclave::ConfigChange change{"author", "reason", 1, steps};
  EXPECT(change.author == "author" && change.reason == "reason" && change.based_on == 1 &&
         change.steps);
}

void UseReaderValues() {
  const conclave::ConfigRefusal refusal{1, 2, "reason"};
  EXPECT(refusal.version == 1 && refusal.revision == 2 && refusal.reason == "reason");
  const conclave::ConfigState state{
      1, 2, ConfigSource::kFile, std::chrono::milliseconds(3), refusal, "trouble"};
  EXPECT(state.version == 1 && state.revision == 2 && state.source != ConfigSource::kFallback &&
         state.age.count() == 3 && state.refused && state.trouble == "trouble");
  const conclave::ConfigOptions<int> options{
      {"layer"},
      "instance",
      {{"zone", "a"}},
      "cache",
      1,
      [](const nlohmann::json& json) -> absl::StatusOr<int> { return json.get<int>(); },
      [](const int&) { return absl::OkStatus(); },
      std::chrono::milliseconds(2)};
  EXPECT(options.layers[0] == "layer" && options.instance == "instance" &&
         options.labels.size() == 1 && options.cache_dir == "cache" && options.fallback == 1 &&
         options.parse && options.validate && options.start_timeout.count() == 2);

  const conclave::EvaluationContext context{"user", {{"age", 42}}};
  EXPECT(context.targeting_key == "user" && context.attributes.size() == 1);
  const conclave::EvaluationDetails<int> details{1, "variant", "reason", "code", "message", {}};
  EXPECT(details.value == 1 && details.variant == "variant" && details.reason == "reason" &&
         details.error_code == "code" && details.error_message == "message" &&
         details.metadata.empty());
  const conclave::FlagOptions flags{{"layer"}, "instance", {{"zone", "a"}},
                                    "cache",   "fallback", [](const std::vector<std::string>&) {}};
  EXPECT(flags.layers[0] == "layer" && flags.instance == "instance" && flags.labels.size() == 1 &&
         flags.cache_dir == "cache" && flags.fallback == "fallback" && flags.on_change);
}

void UseStoreAndReader(const conclave::Client& client) {
  using Settings = nlohmann::json;
  const conclave::ConfigStore store(client);
  const conclave::ConfigChange change{.author = "ada", .reason = "test"};
  EXPECT(Must(store.Publish({{"settings", R"({"n": 1})"}}, change).Wait()).at("settings") == 1);
  Must(store.SetSchema("settings", R"({"type": "object"})").Wait());
  EXPECT(Must(store.Read("settings").Wait()).schema);

  std::promise<int> changed;
  {
    const conclave::Config<Settings> config = Must(conclave::Config<Settings>::Open(
        client, "settings", {.start_timeout = std::chrono::seconds(60)}));
    EXPECT(config.Get()->at("n") == 1 && config.state().source == ConfigSource::kStore);
    config.OnChange(
        [&changed](const Settings&, const Settings& now) { changed.set_value(now.at("n")); });
    Must(store.Publish({{"settings", R"({"n": 2})"}}, change).Wait());
    EXPECT(changed.get_future().get() == 2);
    config.ReportFailing("test");
    Must(store.Instances("settings").Wait());
  }
  EXPECT(Must(store.History("settings").Wait()).size() == 2);
  EXPECT(Must(store.History("settings", 1).Wait()).size() == 1);
  Must(store.Rollback("settings", 1, change).Wait());

  // These futures are dropped, which cancels them.
  const conclave::ConfigStore::Progress progress =
      [](const conclave::ConfigStage&, const std::vector<conclave::ConfigInstance>&) {};
  const conclave::Future<std::string> conducted[] = {store.Conduct("settings"),
                                                     store.Conduct("settings", progress)};
}

void UseFlags(const conclave::Client& client) {
  const FlagValue list =
      FlagValue::List{true, 1, 2.5, "a", std::string("b"), std::string_view("c")};
  const FlagValue object = FlagValue::Structure{{"list", list}};
  EXPECT(object["list"] == list && object["none"].IsNull() && FlagValue().ToJson() == "null");
  EXPECT(*list.As<FlagValue::List>()->at(1).As<std::int64_t>() == 1);

  const char* const document =
      R"({"flags": {"on": {"state": "ENABLED", "variants": {"a": true}, "defaultVariant": "a"}}})";
  const conclave::Flags flags = Must(conclave::Flags::FromJson(document));
  const conclave::EvaluationContext user{.targeting_key = "user"};
  EXPECT(flags.GetBooleanValue("on", false) && flags.GetBooleanDetails("on", false, user).value);
  EXPECT(flags.GetStringValue("none", "a", user) == flags.GetStringDetails("none", "a").value);
  EXPECT(flags.GetIntegerValue("none", 1, user) == flags.GetIntegerDetails("none", 1).value);
  EXPECT(flags.GetDoubleValue("none", 1, user) == flags.GetDoubleDetails("none", 1).value);
  EXPECT(flags.GetObjectValue("none", list, user) == flags.GetObjectDetails("none", list).value);

  Must(client.Put("config/flags", document).Wait());
  const conclave::Flags opened =
      Must(conclave::Flags::Open(client, "flags", {.fallback = document}));
  EXPECT(opened.GetBooleanValue("on", false) && !opened.state().refused);
  opened.ReportFailing("test");
}

}  // namespace

// Compiled and linked, but not called: the default options wait only three seconds for a server.
void UseDefaultOptions(const conclave::Client& client) {
  Must(conclave::Flags::Open(client));
  Must(conclave::Config<nlohmann::json>::Open(client, "settings"));
}

void UseConfigurations(const conclave::Client& client) {
  UseStoreValues();
  UseReaderValues();
  UseStoreAndReader(client);
  UseFlags(client);
}
