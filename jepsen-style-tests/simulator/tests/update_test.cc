// ConfigStore::Apply and Restore: large atomic updates, formats, deletion, emergency changes and
// repeated rollbacks.
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

class UpdateTest : public ConfigTest {
 protected:
  ConfigResult Apply(ConfigUpdate update) {
    const auto results = Await(store().Apply(std::move(update)));
    EXPECT_TRUE(results.ok()) << results.status();
    return results.ok() ? results->front() : ConfigResult();
  }
  ConfigDetails Details(const std::string& name = kCheckout) {
    const auto details = Await(store().ReadDetails(name));
    EXPECT_TRUE(details.ok()) << details.status();
    return details.ok() ? *details : ConfigDetails();
  }
  std::vector<ConfigLogEntry> Log() {
    return Await(store().Log(kCheckout)).value_or(std::vector<ConfigLogEntry>());
  }
  // Publishes each digit as a version.
  void PublishEach(std::string_view digits) {
    for (const char digit : digits) Publish({{kCheckout, std::string(1, digit)}});
  }
  // Returns the texts that at most `times` rollbacks restore.
  std::string RollBack(int times = 10) {
    std::string texts;
    for (; times > 0; --times) {
      const auto result = Await(store().Restore(kCheckout, 0, {}));
      if (absl::IsNotFound(result.status())) break;
      EXPECT_TRUE(result.ok()) << result.status();
      texts += Details().documents.at(kCheckout);
    }
    return texts;
  }
  void StartRollout(const std::string& text) {
    Publish({{kCheckout, text}}, {.steps = ConfigSteps()});
  }
  // Returns an update of the configurations "service100" and up.
  static ConfigUpdate ManyServices(int count, const std::string& text) {
    ConfigUpdate update;
    for (int i = 0; i < count; ++i) update.texts["service" + std::to_string(100 + i)] = text;
    return update;
  }
};

TEST_F(UpdateTest, RepeatedRollbacksWalkBackThroughDistinctTexts) {
  PublishEach("12134");
  EXPECT_EQ(RollBack(), "312");
}

TEST_F(UpdateTest, ARollbackSkipsWhatWasRolledBackOrAbandoned) {
  PublishEach("123");
  EXPECT_EQ(RollBack(1), "2");
  StartRollout("4");
  EXPECT_EQ(Await(store().Restore(kCheckout, 0, {})).value().abandoned_version, 5);
  PublishEach("5");
  EXPECT_EQ(RollBack(), "21");
}

TEST_F(UpdateTest, ARollbackUndoesARestoreOfANewerVersion) {
  PublishEach("123");
  EXPECT_EQ(Await(store().Restore(kCheckout, 1, {})).value().restores, 1);
  EXPECT_EQ(Await(store().Restore(kCheckout, 3, {})).value().restores, 3);
  EXPECT_EQ(RollBack(), "1");
}

TEST_F(UpdateTest, ARollbackUndoesAChangeByHand) {
  PublishEach("12");
  PutByHand("config/checkout", "3");
  EXPECT_EQ(RollBack(), "21");
}

TEST_F(UpdateTest, ARollbackUndoesAChangeOfTheFormat) {
  PublishEach("12");
  Apply({.formats = {{kCheckout, "text"}}});
  EXPECT_EQ(RollBack(1), "2");
  EXPECT_EQ(Details().format, "json");
}

TEST_F(UpdateTest, OnlyOneOfTwoEqualUpdatesSucceeds) {
  PublishEach("1");
  const ConfigUpdate update{.texts = {{kCheckout, "2"}},
                            .based_on = {{kCheckout, Details().revision}}};
  Waiting<std::vector<ConfigResult>> a(store().Apply(update));
  Waiting<std::vector<ConfigResult>> b(store().Apply(update));
  ASSERT_TRUE(RunUntil([&] { return a.done() && b.done(); }));
  EXPECT_NE(a.result().ok(), b.result().ok());
}

TEST_F(UpdateTest, AFormatIsRecordedOnlyIfStoredYamlKeepsItsMeaning) {
  PutByHand("config/app.yaml", "spring: {profiles: dev}\nport: 80");
  EXPECT_EQ(Apply({.texts = {{"app.yaml", "spring: {profiles: dev}\nport: 81"}}}).format, "");
  EXPECT_EQ(Apply({.texts = {{"app.yaml", "port: 82"}}}).format, "yaml");
}

TEST_F(UpdateTest, ATypoDoesNotTurnStoredJsonIntoText) {
  PutByHand("config/limits.conf", R"({"port": 80})");
  const auto typo = Await(store().Publish({{"limits.conf", "{port: 81}"}}, {}));
  EXPECT_TRUE(absl::IsInvalidArgument(typo.status())) << typo.status();
}

TEST_F(UpdateTest, AnUpdateFailsIfTheSchemaThatItsAuthorSawHasChanged) {
  Apply({.schemas = {{kCheckout, "{}"}}});
  const auto late = Await(store().Apply(
      {.schemas = {{kCheckout, "true"}}, .based_on_schemas = {{kCheckout, std::nullopt}}}));
  EXPECT_TRUE(absl::IsAborted(late.status())) << late.status();
}

TEST_F(UpdateTest, AnUnchangedTextCreatesNoVersion) {
  PublishEach("1");
  const int64_t revision = Details().revision;
  const ConfigResult result = Apply({.texts = {{kCheckout, "1"}}});
  EXPECT_FALSE(result.changed);
  EXPECT_EQ(result.version, 1);
  EXPECT_EQ(Details().revision, revision);
  EXPECT_EQ(Log().size(), 1u);
}

TEST_F(UpdateTest, ADryRunValidatesAndWritesNothing) {
  PublishEach("1");
  const ConfigResult result = Apply({.texts = {{kCheckout, "2"}}, .dry_run = true});
  EXPECT_EQ(result.before.at(kCheckout), "1");
  EXPECT_EQ(result.after.at(kCheckout), "2");
  EXPECT_EQ(Details().version, 1);
  EXPECT_TRUE(absl::IsInvalidArgument(
      Await(store().Apply({.texts = {{kCheckout, "{"}}, .dry_run = true})).status()));
}

TEST_F(UpdateTest, AnEmergencyChangeAbandonsTheRollout) {
  PublishEach("1");
  StartRollout("2");
  EXPECT_TRUE(absl::IsAborted(Await(store().Publish({{kCheckout, "3"}}, {})).status()));
  EXPECT_EQ(Apply({.texts = {{kCheckout, "1"}}}).warnings.size(), 1u);
  ASSERT_TRUE(Details().stage.has_value());

  const ConfigResult result =
      Apply({.texts = {{kCheckout, "3"}}, .change = {.author = "ada"}, .emergency = true});
  EXPECT_EQ(result.abandoned_version, 2);
  EXPECT_EQ(Details().version, 3);
  EXPECT_FALSE(Details().stage.has_value());
  EXPECT_THAT(Log().at(1).abandoned, testing::HasSubstr("emergency change by ada"));
  EXPECT_EQ(RollBack(), "1");
}

TEST_F(UpdateTest, InvalidRolloutOptionsAreRejected) {
  PublishEach("1");
  const ConfigUpdate updates[] = {
      {.change = {.steps = ConfigSteps{.bake = std::chrono::seconds(-1)}}},
      {.change = {.steps = ConfigSteps{.bake = std::chrono::seconds::max()}}},
      {.change = {.steps = ConfigSteps{.fail_percent = 101}}},
      {.change = {.steps = ConfigSteps()}, .emergency = true},
      {.force = true}};
  for (ConfigUpdate update : updates) {
    update.texts[kCheckout] = "2";
    EXPECT_TRUE(absl::IsInvalidArgument(Await(store().Apply(update)).status()));
  }
}

TEST_F(UpdateTest, ARollbackToAVersionAlsoEndsTheRollout) {
  PublishEach("12");
  StartRollout("3");
  EXPECT_EQ(Await(store().Rollback(kCheckout, 1, {})).value(), 4);
  EXPECT_EQ(Details().documents.at(kCheckout), "1");
  EXPECT_FALSE(Details().stage.has_value());
}

TEST_F(UpdateTest, HundredsOfLayersCanBeChangedAndRead) {
  ConfigUpdate update{.texts = {{kCheckout, "{}"}}};
  Options options;
  for (int i = 0; i < 300; ++i) {
    options.layers.push_back("host" + std::to_string(i));
    update.texts["checkout@" + options.layers.back()] = json({{"n", i}}).dump();
  }
  Apply(update);
  const JsonConfig config = Open("one", options);
  EXPECT_EQ(*config.Get(), json({{"n", 299}}));
  for (auto& [name, text] : update.texts) text = R"({"n": -1})";
  Apply(update);
  EXPECT_TRUE(Reaches(config, {{"n", -1}}));
  EXPECT_EQ(Await(store().Rollback(kCheckout, 0, {})).value(), 3);
  EXPECT_TRUE(Reaches(config, {{"n", 299}}));
}

TEST_F(UpdateTest, ManyConfigurationsChangeAtOneRevision) {
  Apply(ManyServices(200, "{}"));
  EXPECT_EQ(Details("service100").revision, Details("service299").revision);
  const auto large = Await(store().Apply(ManyServices(20, json(std::string(50'000, 'x')).dump())));
  EXPECT_THAT(std::string(large.status().message()), testing::HasSubstr("publish fewer"));
  EXPECT_EQ(Details("service100").version, 1);
}

TEST_F(UpdateTest, ALargeUpdateConflictsOnlyWithItsOwnConfigurations) {
  Apply(ManyServices(40, "1"));
  const auto race = [&](const std::string& text, ConfigUpdate other) {
    Waiting<std::vector<ConfigResult>> large(store().Apply(ManyServices(40, text)));
    // The large update has read its first configuration, and is far from its commit.
    for (int i = 0; i < 5; ++i) Details("service100");
    EXPECT_TRUE(Await(ConfigStore(client("other")).Apply(std::move(other))).ok());
    EXPECT_FALSE(large.done());
    EXPECT_TRUE(RunUntil([&] { return large.done(); }));
    return large.result().status();
  };
  EXPECT_EQ(race("2", {.texts = {{"service100b", "{}"}}}), absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(race("3", {.texts = {{"service100", "9"}}})));
  EXPECT_TRUE(absl::IsAborted(race("4", {.texts = {{"service100", std::nullopt}}})));
  // An unchanged configuration conflicts too.
  Apply({.texts = {{"service100", "5"}}});
  EXPECT_TRUE(absl::IsAborted(race("5", {.texts = {{"service100", "9"}}})));
  EXPECT_EQ(Details("service139").documents.at("service139"), "2");
}

TEST_F(UpdateTest, ADeletedConfigurationComesBackByRollback) {
  const ConfigTexts texts{{kCheckout, "{}"}, {"checkout@eu", "{}"}};
  Apply({.texts = {texts.begin(), texts.end()}, .formats = {{kCheckout, "yaml"}}});
  EXPECT_FALSE(Await(store().Apply({.texts = {{kCheckout, std::nullopt}}})).ok());
  Apply({.texts = {{kCheckout, std::nullopt}, {"checkout@eu", std::nullopt}}});
  EXPECT_TRUE(absl::IsNotFound(Await(store().Read(kCheckout)).status()));
  EXPECT_EQ(Await(store().Rollback(kCheckout, 0, {})).value(), 3);
  EXPECT_EQ(Details().documents, texts);
  EXPECT_EQ(Details().format, "yaml");
}

TEST_F(UpdateTest, ReadersFollowTheRecordedFormat) {
  PutByHand("config/checkout", R"({"n": 1})");
  const JsonConfig config = Open("one");
  EXPECT_EQ(Details().format, "");
  Apply({.texts = {{kCheckout, "n: 2"}}, .formats = {{kCheckout, "yaml"}}});
  EXPECT_TRUE(Reaches(config, {{"n", 2}}));
  Publish({{kCheckout, "n: 3"}});
  EXPECT_TRUE(Reaches(config, {{"n", 3}}));
  EXPECT_EQ(Await(store().Restore(kCheckout, 1, {})).value().format, "");
  EXPECT_TRUE(Reaches(config, {{"n", 1}}));
  const auto staged = Await(store().Apply({.texts = {{kCheckout, "n: 4"}},
                                           .formats = {{kCheckout, "yaml"}},
                                           .change = {.steps = ConfigSteps()}}));
  EXPECT_THAT(std::string(staged.status().message()), testing::HasSubstr("change the format"));
}

TEST_F(UpdateTest, ASchemaAndItsDocumentChangeTogether) {
  Apply({.texts = {{kCheckout, "1"}}, .schemas = {{kCheckout, R"({"type": "integer"})"}}});
  const std::string schema = R"({"type": "array"})";
  EXPECT_TRUE(Apply({.texts = {{kCheckout, "[]"}}, .schemas = {{kCheckout, schema}}}).changed);
  EXPECT_EQ(Details().schema, schema);
}

}  // namespace
}  // namespace conclave::sim
