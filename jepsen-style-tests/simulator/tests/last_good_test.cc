// Starts without servers, and documents that kill whoever takes them.
#include "client/config/last_good.h"

#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/last_good_fixture.h"

namespace conclave::sim {
namespace {

using config::SavedTexts;
using config::Trials;
using testing::HasSubstr;

// ---- The rule. ----

SavedTexts Version(int64_t version) {
  return {.texts = {.name = "checkout", .document = std::to_string(version), .version = version}};
}

// One process that takes what it is given and dies of it, or not.
int64_t Live(Trials& trials, int64_t in_store, bool dies) {
  trials.Start();
  const int64_t taken = trials.Choose(Version(in_store)).texts.version;
  trials.Begin();
  if (!dies) trials.Pass();
  return taken;
}

TEST(TrialsTest, AfterTwoDeathsTheOneThatPassedIsTaken) {
  Trials trials;
  EXPECT_EQ(Live(trials, 1, /*dies=*/false), 1);
  EXPECT_EQ(Live(trials, 2, /*dies=*/true), 2);
  EXPECT_EQ(Live(trials, 2, /*dies=*/true), 2);
  EXPECT_EQ(Live(trials, 2, /*dies=*/false), 1);
  EXPECT_EQ(trials.phase(), Trials::Phase::kFellBack);
  EXPECT_EQ(Live(trials, 2, /*dies=*/false), 1);
  EXPECT_EQ(Live(trials, 3, /*dies=*/false), 3) << "something newer is tried";
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 3) << "it has passed: its deaths do not count";
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 3);
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 3);
}

TEST(TrialsTest, IfThatDiesAsWellTheConfigurationIsNotTheCause) {
  Trials trials;
  EXPECT_EQ(Live(trials, 1, /*dies=*/false), 1);
  for (const int64_t taken : {2, 2, 1, 1, 2, 2, 2, 2}) {
    EXPECT_EQ(Live(trials, 2, /*dies=*/true), taken);
  }
  EXPECT_EQ(trials.phase(), Trials::Phase::kGivenUp);
  EXPECT_EQ(Live(trials, 2, /*dies=*/false), 2) << "from here on it has passed";
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 3);
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 3);
  EXPECT_EQ(Live(trials, 3, /*dies=*/true), 2) << "and deaths count again";
}

TEST(TrialsTest, WhereNonePassedThereIsNothingToFallBackTo) {
  Trials trials;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Live(trials, 1, /*dies=*/true), 1);
}

TEST(TrialsTest, AnOrderlyEndNeverCounts) {
  Trials trials;
  EXPECT_EQ(Live(trials, 1, /*dies=*/false), 1);
  for (int i = 0; i < 5; ++i) {
    trials.Start();
    EXPECT_EQ(trials.Choose(Version(2)).texts.version, 2);
    trials.Begin();
    trials.End();
  }
}

TEST(TrialsTest, AFileIsReadAsItWasWrittenOrNotAtAll) {
  Trials trials;
  Live(trials, 1, /*dies=*/false);
  Live(trials, 2, /*dies=*/true);
  const std::string text = trials.ToJson();
  const auto read = Trials::Parse(text);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(*read, trials);
  for (size_t i = 0; i < text.size(); ++i) {
    std::string damaged = text;
    damaged[i] ^= 1;
    const auto other = Trials::Parse(damaged);
    EXPECT_TRUE(!other.ok() || *other == trials) << i;
    EXPECT_FALSE(Trials::Parse(text.substr(0, i)).ok()) << i;
  }
}

TEST(TrialsTest, EarlierReleasesRejectAFileWhoseDocumentTheyWouldMisread) {
  const auto format_of = [](const std::string& name, const std::string& format) {
    Trials trials;
    trials.Choose({.texts = {.name = name, .document = "1", .format = format}});
    const auto read = Trials::Parse(trials.ToJson());
    EXPECT_TRUE(read.ok() && *read == trials) << read.status();
    return json::parse(trials.ToJson()).at("format").get<int>();
  };
  EXPECT_EQ(format_of("app", ""), 1);
  EXPECT_EQ(format_of("app", "json"), 1);
  EXPECT_EQ(format_of("app.yml", "yaml"), 1);
  EXPECT_EQ(format_of("app", "text"), 2);
  EXPECT_EQ(format_of("app.yaml", "properties"), 2);
}

TEST(LastGoodFileTest, ReadersWithOtherLayersOrNamespacesEachWriteAFile) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> scopes{
      {{}, ""},      {{"a"}, ""}, {{"a", "b"}, ""}, {{"b", "a"}, ""},
      {{"a,b"}, ""}, {{}, "a"},   {{"a"}, "a"}};
  MemoryFileSystem disk;
  std::vector<config::LastGoodFile> running;
  for (const auto& [layers, prefix] : scopes) {
    config::LastGoodFile& file =
        running.emplace_back(&disk, kCacheDirectory, kCheckout, layers, prefix);
    EXPECT_TRUE(absl::IsNotFound(file.Open())) << file.path();
    file.trials().Choose(Version(std::ssize(running)));
    ASSERT_TRUE(file.Save().ok());
  }
  int64_t version = 0;
  for (const auto& [layers, prefix] : scopes) {
    config::LastGoodFile file(&disk, kCacheDirectory, kCheckout, layers, prefix);
    ASSERT_TRUE(file.Open().ok());
    EXPECT_EQ(file.trials().Choose()->texts.version, ++version);
  }
}

// ---- Processes. ----

TEST_F(LastGoodTest, WithoutServersAServiceStartsFromTheFileAndSaysHowOldItIs) {
  Publish({{kCheckout, R"({"n": 1})"}});
  ASSERT_TRUE(Start().ok());
  Run(Seconds(20));
  EndInOrder();
  Run(Seconds(100));
  GoOffline();
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(*config().Get(), json({{"n", 1}}));
  EXPECT_EQ(config().state().source, ConfigSource::kFile);
  EXPECT_EQ(config().state().version, 1);
  EXPECT_GE(config().state().age, std::chrono::seconds(100));
  EXPECT_LE(config().state().age, std::chrono::seconds(110));
  GoOnline();
  Publish({{kCheckout, R"({"n": 2})"}});
  EXPECT_TRUE(Reaches(config(), {{"n", 2}}, Seconds(10)));
  EXPECT_EQ(config().state().source, ConfigSource::kStore);
}

TEST_F(LastGoodTest, AReaderNeverStartsWithTheValuesOfOtherLayers) {
  Publish({{kCheckout, R"({"db": "base"})"},
           {"checkout@eu", R"({"db": "eu"})"},
           {"checkout@us", R"({"db": "us"})"}});
  ASSERT_TRUE(Start({.layers = {"eu", "absent"}}).ok());
  EndInOrder();
  GoOffline();
  for (const std::vector<std::string>& layers : {std::vector<std::string>{"us"}, {}}) {
    EXPECT_TRUE(absl::IsUnavailable(Start({.layers = layers})));
    Kill();
  }
  ASSERT_TRUE(Start({.layers = {"eu", "absent"}}).ok());
  EXPECT_EQ(*config().Get(), json({{"db", "eu"}}));
}

TEST_F(LastGoodTest, AFileOfAnEarlierReleaseIsUsedOnlyWithItsLayers) {
  Trials earlier;
  earlier.Choose(
      {.texts = {.name = kCheckout, .document = "{}", .layers = {{"eu", R"({"db": "eu"})"}}}});
  ASSERT_TRUE(disk().CreateDirectory(kCacheDirectory).ok());
  ASSERT_TRUE(ReplaceFile(disk(), kCacheFile, earlier.ToJson()).ok());
  GoOffline();
  for (const std::vector<std::string>& layers : {std::vector<std::string>{"us"}, {}}) {
    EXPECT_THAT(std::string(Start({.layers = layers}).message()), HasSubstr("with other layers"));
    Kill();
  }
  ASSERT_TRUE(Start({.layers = {"eu"}}).ok());
  EXPECT_EQ(*config().Get(), json({{"db", "eu"}}));
}

TEST_F(LastGoodTest, ADamagedFileIsNamedAndNotUsed) {
  Publish({{kCheckout, R"({"n": 1})"}});
  ASSERT_TRUE(Start().ok());
  EndInOrder();
  std::string text = disk().Contents(kCacheFile);
  text[text.find("\\\"n\\\"") + 2] = 'm';
  ASSERT_TRUE(ReplaceFile(disk(), kCacheFile, text).ok());
  GoOffline();
  const absl::Status status = Start();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("cache/checkout.json is corrupt"));
  Kill();
  GoOnline();
  ASSERT_TRUE(Start().ok());
  EXPECT_THAT(config().state().trouble, HasSubstr("cache/checkout.json is corrupt"));
}

TEST_F(LastGoodTest, ADocumentThatKillsItsReaderIsLeftAfterTwoDeaths) {
  Publish({{kCheckout, R"({"n": 1})"}});
  ASSERT_TRUE(Start().ok());
  Run(Seconds(11));
  // It comes while the process runs, and kills it in `parse`.
  const Options deadly{.parse = [](const json& value) -> absl::StatusOr<json> {
    if (value["n"] == 2) throw ProcessEnded{.what = "killed by its configuration"};
    return value;
  }};
  Kill();
  Publish({{kCheckout, R"({"n": 2})"}});
  for (int i = 0; i < 2; ++i) {
    Options options = deadly;
    options.start_timeout = std::chrono::seconds(1);
    (void)Start(std::move(options));
    Kill();
  }
  const absl::Status third = Start(deadly);
  ASSERT_TRUE(third.ok()) << third;
  EXPECT_EQ(*config().Get(), json({{"n", 1}}));
  ASSERT_TRUE(config().state().refused.has_value());
  EXPECT_EQ(config().state().refused->version, 2);
  EXPECT_THAT(config().state().refused->reason, HasSubstr("processes died"));
  Publish({{kCheckout, R"({"n": 3})"}});
  EXPECT_TRUE(Reaches(config(), {{"n", 3}}));
}

TEST_F(LastGoodTest, WhereTheNewestIsOfNoUseAnyMoreAnOlderOneMayBe) {
  for (const char* const text : {R"({"n": 1})", R"({"n": 2})"}) {
    Publish({{kCheckout, text}});
    ASSERT_TRUE(Start().ok());
    if (text == std::string(R"({"n": 1})")) Run(Seconds(11));
    EndInOrder();
  }
  GoOffline();
  // The program's next release.
  const Options strict{.validate = [](const json& value) {
    return value["n"] == 1 ? absl::OkStatus() : absl::InvalidArgumentError("only 1");
  }};
  ASSERT_TRUE(Start(strict).ok());
  EXPECT_EQ(*config().Get(), json({{"n", 1}}));
}

TEST_F(LastGoodTest, AFullDiskOnlyCostsTheFile) {
  Publish({{kCheckout, R"({"n": 1})"}});
  disk().SetFault([](MemoryFileSystem::Operation operation, const std::string&) {
    return operation == MemoryFileSystem::Operation::kWrite
               ? absl::ResourceExhaustedError("no space left")
               : absl::OkStatus();
  });
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(*config().Get(), json({{"n", 1}}));
  EXPECT_THAT(config().state().trouble, HasSubstr("no space left"));
}

TEST_F(LastGoodTest, AFailedWriteIsReportedUntilItsRetrySucceeds) {
  const auto report = [this] {
    return Await(client("operator").List(Keys::Prefix("config.seen/")))->pairs.at(0).value;
  };
  Publish({{kCheckout, "1"}});
  ASSERT_TRUE(Start().ok());
  Run(Seconds(11));
  disk().SetFault([](MemoryFileSystem::Operation, const std::string&) {
    return absl::ResourceExhaustedError("no space left");
  });
  Publish({{kCheckout, "2"}});
  Run(Seconds(30));
  EXPECT_THAT(report(), HasSubstr("cannot write the cache: no space left"));
  EXPECT_EQ(config().staleness(), std::nullopt);
  disk().SetFault(nullptr);
  Run(Seconds(7));
  EXPECT_THAT(report(), testing::Not(HasSubstr("trouble")));
  EXPECT_EQ(config().state().trouble, "");
  EXPECT_EQ(Trials::Parse(disk().Contents(kCacheFile))->passed()->texts.version, 2);
}

TEST_F(LastGoodTest, TheFileIsWrittenAgainAfterAnOverlappingRestart) {
  Publish({{kCheckout, "1"}});
  ASSERT_TRUE(Start().ok());
  Process old = Detach();
  ASSERT_TRUE(Start().ok());
  Run(Seconds(1));
  old.config.reset();
  Run(Seconds(1));
  Publish({{kCheckout, "2"}});
  Run(Seconds(20));
  Kill();
  GoOffline();
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(*config().Get(), json(2));
}

TEST_F(LastGoodTest, AProcessOnTrialDoesNotEraseTheCrashOfTheWriter) {
  Publish({{kCheckout, "1"}});
  ASSERT_TRUE(Start().ok());
  Run(Seconds(11));
  EndInOrder();
  Publish({{kCheckout, "2"}});
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(Start().ok());
    Process writer = Detach();
    ASSERT_TRUE(Start().ok());
    writer.process->Kill();
    writer.config.reset();
    writer.process.reset();
    Run(Seconds(8));
    EXPECT_EQ(config().state().trouble, "");
    EndInOrder();
  }
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(*config().Get(), json(1));
}

TEST_F(LastGoodTest, AValueFromTheFileIsStaleUntilTheStoreConfirmsIt) {
  Publish({{kCheckout, "1"}});
  ASSERT_TRUE(Start().ok());
  EndInOrder();
  const auto saved_ms = Trials::Parse(disk().Contents(kCacheFile))->Choose()->confirmed_ms;
  GoOffline();
  ASSERT_TRUE(Start().ok());
  ASSERT_TRUE(config().staleness().has_value());
  EXPECT_EQ(config().staleness()->since.time_since_epoch().count(), saved_ms);
  GoOnline();
  EXPECT_TRUE(RunUntil([&] { return !config().staleness().has_value(); }));
  EXPECT_EQ(config().state().source, ConfigSource::kStore);
}

}  // namespace
}  // namespace conclave::sim
