#include "client/documents/flags/ofrep.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace conclave::flags {
namespace {

using Json = nlohmann::json;

TEST(OfrepTest, ReadsTheContext) {
  const EvaluationContext context = *ContextOf(Json::parse(R"({"targetingKey": "u", "age": 4})"));
  EXPECT_EQ(context.targeting_key, "u");
  EXPECT_EQ(context.attributes.at("age"), FlagValue(4));
  EXPECT_TRUE(ContextOf(Json()).ok());
  EXPECT_EQ(ContextOf(Json::array()).status().message(), "the context must be a JSON object");
  EXPECT_EQ(ContextOf(Json::parse(R"({"targetingKey": 7})")).status().message(),
            "targetingKey must be a string");
}

TEST(OfrepTest, AcceptsTruncatedStringsAndLongNumbersInAContext) {
  const absl::StatusOr<EvaluationContext> context = ContextOfRequest(R"({"context": {
      "cut": "\ud83d\ude00\ud83d", "low": "\uDE00\ud83d\u0041", "path": "\\ud83d",
      "id": 100000000000000000001}})");
  ASSERT_TRUE(context.ok()) << context.status();
  EXPECT_EQ(context->attributes.at("cut"), FlagValue("\U0001f600\ufffd"));
  EXPECT_EQ(context->attributes.at("low"), FlagValue("\ufffd\ufffdA"));
  EXPECT_EQ(context->attributes.at("path"), FlagValue("\\ud83d"));
  EXPECT_EQ(context->attributes.at("id"), FlagValue(1e20));
  const std::string deep = std::string(30'000, '[') + std::string(30'000, ']');
  EXPECT_FALSE(ContextOfRequest(R"({"context": {"a": )" + deep + "}}").ok());
  EXPECT_FALSE(ContextOfRequest(R"({"context": {"a": "\ud83d\)").ok());
}

TEST(OfrepTest, ReturnsResultsInTheProtocolsForm) {
  const FlagSet set = *FlagSet::Parse(Json::parse(R"({"metadata": {"v": 1}, "flags": {
      "late": {"variants": {"true": 2.5}, "metadata": {"team": "web"},
               "targeting": {">": [{"var": "$flagd.timestamp"}, 100]}},
      "off": {"state": "DISABLED", "variants": {"on": true}}}})"));
  EXPECT_EQ(EvaluateOne(set, "late", {}, 101), Json::parse(R"({"key": "late", "value": 2.5,
      "variant": "true", "reason": "TARGETING_MATCH", "metadata": {"team": "web", "v": 1}})"));
  EXPECT_EQ(EvaluateOne(set, "other", {}, 0)["errorCode"], "FLAG_NOT_FOUND");
  EXPECT_EQ(EvaluateAll(set, {}, 100), Json::parse(R"({"metadata": {"v": 1}, "flags": [
      {"key": "late", "errorCode": "GENERAL",
       "errorDetails": "targeting chose \"false\", but there is no such variant"},
      {"key": "off", "variant": "", "reason": "DISABLED", "metadata": {}}]})"));
}

TEST(OfrepTest, FlagsOfABulkEvaluationShareALimit) {
  // Each flag reads 14.4 MB, which is 900,000 steps.
  Json document;
  for (const char* const name : {"a", "b", "c", "d", "e", "f"}) {
    document["flags"][name] =
        Json::parse(R"({"variants": {"true": 1}, "targeting": {"in": ["x", {"var": "text"}]}})");
  }
  document["flags"]["static"] = Json::parse(R"({"variants": {"on": 2}, "defaultVariant": "on"})");
  const FlagSet set = *FlagSet::Parse(document);
  EvaluationContext context;
  context.attributes["text"] = std::string(kEvaluationStepsMax / 10 * 9 * 16, 'x');
  const Json results = EvaluateAll(set, context, 0)["flags"];
  EXPECT_EQ(results[4].value("value", 0), 1);
  EXPECT_THAT(results[5].value("errorDetails", ""), testing::HasSubstr("too many steps together"));
  EXPECT_EQ(results[6].value("value", 0), 2);
  EXPECT_EQ(EvaluateOne(set, "f", context, 0)["value"], 1);
}

}  // namespace
}  // namespace conclave::flags
