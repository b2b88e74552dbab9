// Versions that reach their readers step by step, and what stops them.
#include "client/config/store/reading.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/config/config_fixture.h"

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
  EXPECT_THAT(*conducting.result(), HasSubstr("has vanished"));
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
  EXPECT_THAT(*again.result(), HasSubstr("changed meanwhile"));
}

}  // namespace
}  // namespace conclave::sim
