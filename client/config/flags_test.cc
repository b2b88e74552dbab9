#include "conclave/flags.h"

#include <cstdint>
#include <fstream>
#include <iterator>
#include <string>

#include "base/source_path.h"
#include "conclave/config.h"
#include "gtest/gtest.h"

namespace conclave {
namespace {

Flags Fixed(std::string_view document) {
  absl::StatusOr<Flags> flags = Flags::FromJson(document);
  EXPECT_TRUE(flags.ok()) << flags.status();
  return *std::move(flags);
}

Flags Samples() {
  return Fixed(R"({"flags": {
    "boolean": {"variants": {"on": true}, "defaultVariant": "on"},
    "text": {"variants": {"hi": "hello"}, "defaultVariant": "hi"},
    "integer": {"variants": {"ten": 10}, "defaultVariant": "ten"},
    "whole": {"variants": {"ten": 10.0}, "defaultVariant": "ten"},
    "double": {"variants": {"half": 0.5}, "defaultVariant": "half"},
    "large": {"variants": {"most": 9007199254740991}, "defaultVariant": "most"},
    "object": {"variants": {"few": {"max": 3, "tags": ["a", null]}}, "defaultVariant": "few",
               "metadata": {"team": "web"}},
    "mine": {"variants": {"yes": "yes", "no": "no"}, "defaultVariant": "no",
             "targeting": {"if": [{"==": [{"var": "targetingKey"}, "ada"]}, "yes"]}}}})");
}

TEST(FlagsTest, GivesValuesOfEachType) {
  const Flags flags = Samples();
  EXPECT_TRUE(flags.GetBooleanValue("boolean", false));
  EXPECT_EQ(flags.GetStringValue("text", ""), "hello");
  EXPECT_EQ(flags.GetIntegerValue("integer", 0), 10);
  EXPECT_EQ(flags.GetIntegerValue("large", 0), 9007199254740991);
  EXPECT_EQ(flags.GetDoubleValue("double", 0), 0.5);
  const FlagValue object = flags.GetObjectValue("object", {});
  EXPECT_EQ(object.ToJson(), R"({"max":3,"tags":["a",null]})");
  EXPECT_EQ(*object["max"].As<std::int64_t>(), 3);
  EXPECT_TRUE(object["min"]["more"].IsNull());
}

TEST(FlagsTest, ConvertsNumbersThatLoseNothing) {
  const Flags flags = Samples();
  EXPECT_EQ(flags.GetIntegerValue("whole", 0), 10);
  EXPECT_EQ(flags.GetDoubleValue("integer", 0), 10.0);
  EXPECT_EQ(flags.GetIntegerValue("double", 7), 7);
}

TEST(FlagsTest, ReturnsTheFallbackAndSaysWhy) {
  const Flags flags = Samples();
  const auto mismatch = flags.GetIntegerDetails("text", 7);
  EXPECT_EQ(mismatch.value, 7);
  EXPECT_EQ(mismatch.variant, "");
  EXPECT_EQ(mismatch.reason, "ERROR");
  EXPECT_EQ(mismatch.error_code, "TYPE_MISMATCH");
  EXPECT_EQ(mismatch.error_message, "the flag has values of another type, such as \"hello\"");
  EXPECT_EQ(flags.GetBooleanDetails("integer", true).error_code, "TYPE_MISMATCH");
  EXPECT_EQ(flags.GetStringDetails("boolean", "x").error_code, "TYPE_MISMATCH");
  EXPECT_EQ(flags.GetDoubleDetails("boolean", 1).error_code, "TYPE_MISMATCH");
  EXPECT_EQ(flags.GetObjectDetails("integer", 1).value, FlagValue(1));

  const auto missing = flags.GetStringDetails("nowhere", "x");
  EXPECT_EQ(missing.value, "x");
  EXPECT_EQ(missing.error_code, "FLAG_NOT_FOUND");
  EXPECT_EQ(missing.error_message, "there is no flag \"nowhere\"");
}

TEST(FlagsTest, DetailsNameVariantReasonAndMetadata) {
  const Flags flags = Samples();
  const auto object = flags.GetObjectDetails("object", {});
  EXPECT_EQ(object.variant, "few");
  EXPECT_EQ(object.reason, "STATIC");
  EXPECT_EQ(object.error_code, "");
  EXPECT_EQ(object.metadata, (FlagValue::Structure{{"team", "web"}}));
  EXPECT_EQ(flags.GetStringDetails("mine", "", {.targeting_key = "ada"}).reason, "TARGETING_MATCH");
  EXPECT_EQ(flags.GetStringDetails("mine", "", {.targeting_key = "bob"}).reason, "DEFAULT");
}

TEST(FlagsTest, FixedFlagsNeedNoStore) {
  const Flags flags = Samples();
  EXPECT_EQ(flags.state().source, ConfigSource::kFallback);
  flags.ReportFailing("nobody hears this");
  EXPECT_EQ(Flags::FromJson("{").status().message(), "the flags are not JSON");
  EXPECT_EQ(Flags::FromJson("{}").status().message(), "/flags: must be an object");
}

TEST(FlagsTest, OpenFallsBackWithoutServers) {
  const Client client("unix:/nowhere/conclave.sock");
  const auto flags = Flags::Open(client, "flags", {.fallback = R"({"flags": {}})"});
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_EQ(flags->state().source, ConfigSource::kFallback);
  EXPECT_TRUE(flags->GetBooleanValue("new", true));
  EXPECT_EQ(Flags::Open(client, "flags", {.fallback = "{}"}).status().message(),
            "/flags: must be an object");
}

TEST(FlagValueTest, HoldsWhatCppHas) {
  EXPECT_EQ(FlagValue(true).ToJson(), "true");
  EXPECT_EQ(FlagValue(1U).ToJson(), "1");
  EXPECT_EQ(FlagValue(std::int64_t{-5}).ToJson(), "-5");
  EXPECT_EQ(FlagValue(~std::uint64_t{0}).ToJson(), "1.8446744073709552e+19");
  EXPECT_EQ(FlagValue(0.5F).ToJson(), "0.5");
  EXPECT_EQ(FlagValue("a\xff").ToJson(), "\"a\xef\xbf\xbd\"");
  EXPECT_EQ(FlagValue(FlagValue::List{"a", 1, FlagValue()}).ToJson(), "[\"a\",1,null]");
}

// The document that the page shows does what the page says.
TEST(FlagsTest, ThePageShowsAGoodDocument) {
  std::ifstream stream(SourcePath("docs/guides/feature-flags.md"));
  const std::string page(std::istreambuf_iterator<char>(stream), {});
  const std::string begin = "```json\n";
  const size_t from = page.find(begin) + begin.size();
  const Flags flags = Fixed(page.substr(from, page.find("```", from) - from));
  const auto takes_part = [&](const char* country, const char* version) {
    return flags.GetBooleanValue("new-checkout", false,
                                 {.attributes = {{"country", country}, {"version", version}}});
  };
  EXPECT_TRUE(takes_part("de", "2.4.1"));
  EXPECT_FALSE(takes_part("de", "2.3.9"));
  EXPECT_FALSE(takes_part("us", "2.4.1"));
  EXPECT_EQ(flags.GetStringDetails("button-color", "", {.targeting_key = "ada"}).reason,
            "TARGETING_MATCH");
}

}  // namespace
}  // namespace conclave
