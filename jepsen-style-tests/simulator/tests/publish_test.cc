// How operators change configurations, and what they are told.
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

using testing::ElementsAre;
using testing::Field;
using testing::HasSubstr;

class PublishTest : public ConfigTest {
 protected:
  ConfigContents Read() {
    const auto contents = Await(store().Read(kCheckout));
    EXPECT_TRUE(contents.ok()) << contents.status();
    return contents.ok() ? *contents : ConfigContents();
  }
  std::vector<ConfigVersion> History() {
    const auto history = Await(store().History(kCheckout));
    EXPECT_TRUE(history.ok()) << history.status();
    return history.ok() ? *history : std::vector<ConfigVersion>();
  }
};

TEST_F(PublishTest, VersionsHaveAuthorsAndReasons) {
  EXPECT_EQ(Publish({{kCheckout, "{}"}}, {.author = "ada", .reason = "first"}), 1);
  EXPECT_EQ(Publish({{"checkout@eu", "{}"}}, {.author = "bob", .reason = "for Europe"}), 2);
  const ConfigContents now = Read();
  EXPECT_EQ(now.version, 2);
  EXPECT_EQ(now.documents, (ConfigTexts{{"checkout", "{}"}, {"checkout@eu", "{}"}}));
  const std::vector<ConfigVersion> history = History();
  ASSERT_EQ(history.size(), 2u);
  EXPECT_EQ(history[0].author, "bob");
  EXPECT_EQ(history[0].reason, "for Europe");
  EXPECT_EQ(history[0].documents, now.documents);
  EXPECT_EQ(history[1].documents, (ConfigTexts{{"checkout", "{}"}}));
}

TEST_F(PublishTest, WhoIsSlowerIsToldWhoWasFaster) {
  Publish({{kCheckout, R"({"n": 1})"}});
  const int64_t seen = Read().revision;
  Publish({{kCheckout, R"({"n": 2})"}}, {.author = "ada", .reason = "sale", .based_on = seen});
  const auto second =
      Await(store().Publish({{kCheckout, R"({"n": 3})"}}, {.author = "bob", .based_on = seen}));
  ASSERT_TRUE(absl::IsAborted(second.status())) << second.status();
  EXPECT_THAT(std::string(second.status().message()), HasSubstr("version 2 by ada (sale)"));
  PutByHand("config/checkout", "{}");
  const auto third =
      Await(store().Publish({{kCheckout, R"({"n": 3})"}}, {.author = "bob", .based_on = seen}));
  EXPECT_THAT(std::string(third.status().message()), HasSubstr("by hand"));
}

TEST_F(PublishTest, TwoAtOnceAreOneAfterTheOtherOrOneIsRefused) {
  Publish({{kCheckout, "{}"}});
  Waiting<std::map<std::string, int64_t>> a(
      ConfigStore(client("a")).Publish({{kCheckout, R"({"by": "a"})"}}, {.author = "a"}));
  Waiting<std::map<std::string, int64_t>> b(
      ConfigStore(client("b")).Publish({{kCheckout, R"({"by": "b"})"}}, {.author = "b"}));
  ASSERT_TRUE(RunUntil([&] { return a.done() && b.done(); }));
  ASSERT_NE(a.result().ok(), b.result().ok());
  const absl::Status refused = a.result().ok() ? b.result().status() : a.result().status();
  EXPECT_THAT(std::string(refused.message()), HasSubstr(a.result().ok() ? "by a" : "by b"));
}

TEST_F(PublishTest, SeveralDocumentsChangeTogetherOrNotAtAll) {
  EXPECT_TRUE(Await(store().SetSchema("b", R"({"type": "array"})")).ok());
  const auto both = Await(store().Publish({{"a", "{}"}, {"b", "{}"}}, {}));
  EXPECT_TRUE(absl::IsInvalidArgument(both.status())) << both.status();
  EXPECT_TRUE(absl::IsNotFound(Await(store().Read("a")).status()));
  const auto good =
      Await(store().Publish({{"a", "{}"}, {"a/x", "{}"}, {"a@eu", "{}"}, {"b", "[]"}}, {}));
  ASSERT_TRUE(good.ok()) << good.status();
  EXPECT_EQ(*good, (std::map<std::string, int64_t>{{"a", 1}, {"a/x", 1}, {"b", 1}}));
}

TEST_F(PublishTest, WhatBreaksTheSchemaIsRefusedWithLineAndPointer) {
  Publish({{kCheckout, R"({"max": 5})"}});
  const std::string schema = R"({"properties": {"max": {"maximum": 10}}})";
  EXPECT_TRUE(Await(store().SetSchema(kCheckout, schema)).ok());
  const auto alone = Await(store().Publish({{kCheckout, "{\n\"max\": 12}"}}, {}));
  EXPECT_THAT(std::string(alone.status().message()), HasSubstr("checkout:2: /max: "));
  const auto layer = Await(store().Publish({{"checkout@eu", "{\n\n\"max\": 12}"}}, {}));
  EXPECT_THAT(std::string(layer.status().message()), HasSubstr("checkout@eu:3: /max: "));
  EXPECT_EQ(Read().version, 1);
  // Nor is a schema taken that the present document breaks.
  const auto strict = Await(store().SetSchema(kCheckout, R"({"required": ["min"]})"));
  EXPECT_TRUE(absl::IsInvalidArgument(strict)) << strict;
  EXPECT_EQ(Read().schema, schema);
}

TEST_F(PublishTest, WhatWasPutByHandIsKeptInTheLog) {
  Publish({{kCheckout, R"({"n": 1})"}});
  PutByHand("config/checkout", R"({"n": 2})");
  EXPECT_EQ(Read().version, 0);
  EXPECT_EQ(Publish({{kCheckout, R"({"n": 3})"}}), 3);
  const std::vector<ConfigVersion> history = History();
  ASSERT_EQ(history.size(), 3u);
  EXPECT_TRUE(history[1].by_hand);
  EXPECT_EQ(history[1].documents.at(kCheckout), R"({"n": 2})");
}

TEST_F(PublishTest, AnOlderVersionComesBackWhole) {
  Publish({{kCheckout, R"({"n": 1})"}, {"checkout@eu", "{}"}});
  Publish({{kCheckout, R"({"n": 2})"}, {"checkout@eu", std::nullopt}, {"checkout@us", "{}"}});
  const auto back = Await(store().Rollback(kCheckout, 0, {.author = "ada", .reason = "slow"}));
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(*back, 3);
  EXPECT_EQ(Read().documents, (ConfigTexts{{"checkout", R"({"n": 1})"}, {"checkout@eu", "{}"}}));
  EXPECT_EQ(History()[0].restores, 1);
  const auto forward = Await(store().Rollback(kCheckout, 2, {}));
  ASSERT_TRUE(forward.ok()) << forward.status();
  EXPECT_EQ(Read().documents, (ConfigTexts{{"checkout", R"({"n": 2})"}, {"checkout@us", "{}"}}));
  EXPECT_TRUE(absl::IsNotFound(Await(store().Rollback(kCheckout, 77, {})).status()));
}

TEST_F(PublishTest, TheNewestHundredVersionsStay) {
  for (int i = 1; i <= 103; ++i) Publish({{kCheckout, std::to_string(i)}});
  const auto history = Await(store().History(kCheckout, 1000));
  ASSERT_TRUE(history.ok()) << history.status();
  ASSERT_EQ(history->size(), 100u);
  EXPECT_EQ(history->front().number, 103);
  EXPECT_EQ(history->back().number, 4);
}

TEST_F(PublishTest, NamesAndSizesHaveLimits) {
  const auto publish = [&](const std::string& name, const std::string& text) {
    return Await(store().Publish({{name, text}}, {})).status();
  };
  EXPECT_TRUE(absl::IsInvalidArgument(publish("", "{}")));
  EXPECT_TRUE(absl::IsInvalidArgument(publish("a@", "{}")));
  EXPECT_TRUE(absl::IsInvalidArgument(publish("a@b@c", "{}")));
  EXPECT_TRUE(absl::IsInvalidArgument(publish("a\nb", "{}")));
  EXPECT_TRUE(absl::IsNotFound(publish("absent@eu", "{}")));
  const std::string text = '"' + std::string(499'000, 'x') + '"';
  EXPECT_TRUE(publish("big", text).ok());
  EXPECT_TRUE(publish("big", text + " ").ok()) << "the log holds the old texts, too";
  EXPECT_THAT(std::string(publish("big", text + std::string(2000, ' ')).message()),
              HasSubstr("500000 at most"));
}

}  // namespace
}  // namespace conclave::sim
