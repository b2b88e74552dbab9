// What services see of their configuration, whatever happens to documents and servers.
#include <algorithm>
#include <optional>

#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

using testing::HasSubstr;

constexpr char kOtherReport[] = "config.seen/checkout@a/1";
constexpr char kFromAnotherHost[] = R"({"version": 1, "state": "applied", "host": "another host"})";

struct Limits {
  int per_second = 0;
  std::string mode = "plain";
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Limits, per_second, mode)

class ReadingTest : public ConfigTest {};

TEST_F(ReadingTest, ValuesFollowTheDocument) {
  Publish({{kCheckout, R"({"n": 1})"}});
  const JsonConfig config = Open("a");
  EXPECT_EQ(*config.Get(), json({{"n", 1}}));
  EXPECT_EQ(config.state().version, 1);
  EXPECT_EQ(config.state().source, ConfigSource::kStore);
  std::vector<std::pair<json, json>> changes;
  config.OnChange([&](const json& before, const json& now) { changes.emplace_back(before, now); });
  Publish({{kCheckout, R"({"n": 2})"}});
  EXPECT_TRUE(Reaches(config, {{"n", 2}}));
  EXPECT_EQ(config.state().version, 2);
  EXPECT_EQ(config.state().age.count(), 0);
  ASSERT_EQ(changes.size(), 1u);
  EXPECT_EQ(changes[0], std::pair(json({{"n", 1}}), json({{"n", 2}})));
  // Who asks late hears of what has changed since Open, at once.
  config.OnChange([&](const json& before, const json& now) { changes.emplace_back(before, now); });
  Run(Milliseconds(1));
  ASSERT_EQ(changes.size(), 2u);
  EXPECT_EQ(changes[1], changes[0]);
}

TEST_F(ReadingTest, ValuesHaveTypes) {
  Publish({{kCheckout, R"({"per_second": 20, "mode": "fast"})"}});
  conclave::ConfigOptions<Limits> options{
      .instance = "a", .validate = [](const Limits& limits) {
        return limits.per_second > 0 ? absl::OkStatus() : absl::InvalidArgumentError("no limit");
      }};
  auto handle = Await(internal::ConfigHandle::Open(
      client("a"), conclave::Config<Limits>::RequestOf(kCheckout, std::move(options))));
  ASSERT_TRUE(handle.ok()) << handle.status();
  const conclave::Config<Limits> config(*std::move(handle));
  EXPECT_EQ(config.Get()->per_second, 20);
  for (const char* const bad : {R"({"per_second": 0, "mode": "fast"})", R"({"mode": "fast"})"}) {
    PutByHand("config/checkout", bad);
    EXPECT_TRUE(RunUntil([&] { return config.state().refused.has_value(); }));
    EXPECT_EQ(config.Get()->mode, "fast");
    EXPECT_EQ(config.Get()->per_second, 20);
    PutByHand("config/checkout", R"({"per_second": 20, "mode": "fast"})");
    EXPECT_TRUE(RunUntil([&] { return !config.state().refused.has_value(); }));
  }
}

TEST_F(ReadingTest, LayersLieOverTheDocumentInTheirOrder) {
  Publish({{kCheckout, R"({"n": 1, "eu": false, "both": 0})"},
           {"checkout@eu", R"({"eu": true, "both": 1})"},
           {"checkout@host7", R"({"both": 2, "n": null})"}});
  EXPECT_EQ(*Open("a").Get(), json({{"n", 1}, {"eu", false}, {"both", 0}}));
  const JsonConfig config = Open("b", {.layers = {"eu", "host7", "absent"}});
  EXPECT_EQ(*config.Get(), json({{"eu", true}, {"both", 2}}));
  Publish({{"checkout@eu", std::nullopt}});
  EXPECT_TRUE(Reaches(config, {{"eu", false}, {"both", 2}}));
  EXPECT_EQ(config.state().version, 2);
}

TEST_F(ReadingTest, ABadDocumentIsRefusedAndTheOldValueStays) {
  EXPECT_TRUE(Await(store().SetSchema(
                        kCheckout,
                        R"({"properties": {"limits": {"properties": {"max": {"maximum": 10}}}}})"))
                  .ok());
  Publish({{kCheckout, R"({"limits": {"max": 5}})"}});
  const JsonConfig config = Open("a");
  PutByHand("config/checkout", "{\n  \"limits\": {\n    \"max\": 12\n  }\n}");
  ASSERT_TRUE(RunUntil([&] { return config.state().refused.has_value(); }, Seconds(5)));
  EXPECT_EQ(*config.Get(), json({{"limits", {{"max", 5}}}}));
  EXPECT_THAT(config.state().refused->reason, HasSubstr("checkout:3: /limits/max: "));
  EXPECT_EQ(config.state().refused->version, 0);
  EXPECT_TRUE(RunUntil([&] { return StateOf("a") == "rejected"; }, Seconds(5)));
  PutByHand("config/checkout", "not JSON");
  EXPECT_TRUE(
      RunUntil([&] { return config.state().refused->reason.find("line 1") != std::string::npos; }));
  EXPECT_EQ(*config.Get(), json({{"limits", {{"max", 5}}}}));
  Publish({{kCheckout, R"({"limits": {"max": 6}})"}});
  EXPECT_TRUE(Reaches(config, {{"limits", {{"max", 6}}}}));
  EXPECT_FALSE(config.state().refused.has_value());
}

TEST_F(ReadingTest, ADeletedDocumentChangesNothing) {
  Publish({{kCheckout, R"({"n": 1})"}});
  const JsonConfig config = Open("a");
  EXPECT_TRUE(Await(client("somebody").Delete("config/checkout")).ok());
  EXPECT_TRUE(RunUntil([&] { return config.state().refused.has_value(); }));
  EXPECT_THAT(config.state().refused->reason, HasSubstr("is not in the store"));
  EXPECT_EQ(*config.Get(), json({{"n", 1}}));
}

TEST_F(ReadingTest, WhereNothingIsAFallbackIsTaken) {
  const auto none = Await(Opening(client("a"), "a"));
  ASSERT_FALSE(none.ok());
  EXPECT_THAT(std::string(none.status().message()),
              HasSubstr("config/checkout is not in the store"));
  const JsonConfig config = Open("b", {.fallback = json({{"n", 0}})});
  EXPECT_EQ(*config.Get(), json({{"n", 0}}));
  EXPECT_EQ(config.state().source, ConfigSource::kFallback);
  Publish({{kCheckout, R"({"n": 1})"}});
  EXPECT_TRUE(Reaches(config, {{"n", 1}}));
  EXPECT_EQ(config.state().source, ConfigSource::kStore);
}

TEST_F(ReadingTest, ReadersTellWhatTheyRunWith) {
  Publish({{kCheckout, R"({"n": 1})"}});
  {
    const JsonConfig config = Open("a", {.labels = {{"region", "eu"}}});
    EXPECT_TRUE(RunUntil([&] { return StateOf("a") == "applied"; }, Seconds(5)));
    config.ReportFailing("no connection to the bank");
    EXPECT_TRUE(RunUntil([&] { return StateOf("a") == "failing"; }, Seconds(5)));
    const auto instances = Await(store().Instances(kCheckout));
    ASSERT_TRUE(instances.ok());
    const ConfigInstance wanted{.name = "a",
                                .version = 1,
                                .state = "failing",
                                .reason = "no connection to the bank",
                                .labels = {{"region", "eu"}}};
    EXPECT_EQ(instances->at(0), wanted);
  }
  EXPECT_TRUE(RunUntil([&] { return StateOf("a") == "gone"; }, Seconds(5)));
}

TEST_F(ReadingTest, AFailureReportedInOnChangeLastsWhileItsVersionIsInUse) {
  Publish({{kCheckout, R"({"n": 1})"}});
  const JsonConfig config = Open("a");
  config.OnChange([&](const json&, const json& now) {
    if (now.at("n") == 2) config.ReportFailing("no connection to the bank");
  });
  for (const bool by_hand : {false, true}) {
    for (const int n : {2, 3}) {
      const json value{{"n", n}};
      if (by_hand) {
        PutByHand("config/checkout", value.dump());
      } else {
        Publish({{kCheckout, value.dump()}});
      }
      ASSERT_TRUE(Reaches(config, value));
      Run(Seconds(2));
      EXPECT_EQ(StateOf("a"), n == 2 ? "failing" : "applied");
    }
  }
}

TEST_F(ReadingTest, AReaderCatchesUpAfterServersWereGone) {
  Publish({{kCheckout, R"({"n": 1})"}});
  const JsonConfig config = Open("a");
  for (size_t i = 0; i < world().size(); ++i) {
    world().network().Cut(world().member(i).end(), process("a").end());
    world().network().Cut(process("a").end(), world().member(i).end());
  }
  Publish({{kCheckout, R"({"n": 2})"}});
  Run(Seconds(60));
  EXPECT_EQ(*config.Get(), json({{"n", 1}}));
  EXPECT_GT(config.state().age, std::chrono::seconds(20));
  EXPECT_NE(config.state().trouble, "");
  world().network().HealAll();
  EXPECT_TRUE(Reaches(config, {{"n", 2}}, Seconds(10)));
  EXPECT_EQ(config.state().age.count(), 0);
  EXPECT_EQ(config.state().trouble, "");
}

TEST_F(ReadingTest, TheLaterOfTwoHostsWithOneNameWarnsUntilTheOtherExits) {
  Publish({{kCheckout, "1"}});
  PutByHand(kOtherReport, kFromAnotherHost);
  const JsonConfig second = Open("a");
  const auto reported = [&] {
    const auto reports = Await(client("operator").List(Keys::Prefix("config.seen/")));
    return reports.ok() && std::ranges::any_of(reports->pairs, [](const KeyValue& pair) {
             return pair.value.find(R"("shared_name":true)") != std::string::npos;
           });
  };
  Run(Seconds(30));
  EXPECT_THAT(second.state().trouble, HasSubstr("also reads checkout as the instance a"));
  EXPECT_TRUE(reported());
  ASSERT_TRUE(Await(client("operator").Delete(kOtherReport)).ok());
  Run(Seconds(30));
  EXPECT_EQ(second.state().trouble, "");
  EXPECT_FALSE(reported());
}

TEST_F(ReadingTest, NoWarningForTheSameHostADeadProcessOrALongerName) {
  Publish({{kCheckout, "1"}});
  PutByHand(kOtherReport, kFromAnotherHost);
  PutByHand("config.seen/checkout@a/1/1", kFromAnotherHost);
  const JsonConfig restarted = Open("a");
  const JsonConfig worker(*Await(Opening(client("worker"), "a")));
  const auto warns = [&] { return !restarted.state().trouble.empty(); };
  EXPECT_FALSE(RunUntil(warns, Seconds(10)));
  ASSERT_TRUE(Await(client("operator").Delete(kOtherReport)).ok());  // its lease expires
  EXPECT_FALSE(RunUntil(warns, Seconds(60))) << restarted.state().trouble;
}

TEST_F(ReadingTest, AChangeOfSeveralKeysArrivesWholeWithoutARead) {
  Publish({{kCheckout, R"({"n": 1})"}, {"checkout@eu", R"({"eu": 1})"}});
  const auto transactions = std::make_shared<int>(0);
  const auto count = [transactions](const CallRecord& call) {
    *transactions += call.method == "/etcdserverpb.KV/Txn";
  };
  const JsonConfig config(
      *Await(Opening(process("a").NewClient(count), "a", {.layers = {"eu", "host"}})));
  std::vector<json> values;
  config.OnChange([&](const json&, const json& now) { values.push_back(now); });
  Run(Seconds(2));
  *transactions = 0;
  Publish({{kCheckout, R"({"n": 2})"},
           {"checkout@eu", std::nullopt},
           {"checkout@host", R"({"host": 2})"}});
  Run(Seconds(2));
  EXPECT_THAT(values, testing::ElementsAre(json({{"n", 2}, {"host", 2}})));
  EXPECT_EQ(config.state().version, 2);
  EXPECT_EQ(*transactions, 1) << "only the report";
}

}  // namespace
}  // namespace conclave::sim
