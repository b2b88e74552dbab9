#include "client/documents/flags/flag_set.h"

#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace conclave::flags {
namespace {

using Json = nlohmann::json;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string FaultOf(const std::string& document) {
  const absl::StatusOr<FlagSet> set = FlagSet::Parse(Json::parse(document));
  return set.ok() ? "" : std::string(set.status().message());
}

// Of a flag "f" with variants "on" and "off", and this targeting.
std::string FaultOfRule(const std::string& targeting) {
  const std::string fault = FaultOf(R"({"flags": {"f": {"state": "ENABLED",
      "variants": {"on": true, "off": false}, "defaultVariant": "off", "targeting": )" +
                                    targeting + "}}}");
  const std::string place = "/flags/f/targeting";
  return fault.starts_with(place) ? fault.substr(place.size()) : fault;
}

TEST(FlagSetTest, NamesTheFormatOfAppConfig) {
  EXPECT_THAT(FaultOf(R"({"version": "1", "flags": {"f": {"name": "f"}},
                          "values": {"f": {"enabled": true}}})"),
              HasSubstr("AWS AppConfig's format, but flags must be in flagd's"));
  EXPECT_EQ(FaultOf(R"({"version": "1", "flags": {"f": {"variants": {"a": 1}}}, "values": {}})"),
            "");
}

TEST(FlagSetTest, RefusesWhatIsNoFlagd) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"[]", ": must be an object"},
      {"{}", "/flags: must be an object"},
      {R"({"flags": []})", "/flags: must be an object"},
      {R"({"flags": {"a/b~": 1}})", "/flags/a~1b~0: must be an object"},
      {R"({"flags": {"f": {"state": "on"}}})",
       "/flags/f/state: must be \"ENABLED\" or \"DISABLED\""},
      {R"({"flags": {"f": {}}})", "/flags/f/variants: must be an object with variants"},
      {R"({"flags": {"f": {"variant": {"on": true}}}})",
       R"(/flags/f/variants: must be an object with variants, but the key is "variant"; do you mean "variants"?)"},
      {R"({"flags": {"f": {"variants": {}}}})",
       "/flags/f/variants: must be an object with variants"},
      {R"({"flags": {"f": {"variants": {"on": true, "off": "false"}}}})",
       "/flags/f/variants/on: is a boolean, but the first variant is a string"},
      {R"({"flags": {"f": {"variants": {"on": null}}}})",
       "/flags/f/variants/on: must be a boolean, a string, a number or an object"},
      {R"({"flags": {"f": {"variants": {"on": 9007199254740992}}}})",
       "/flags/f/variants/on: must be between -9007199254740991 and 9007199254740991"},
      {R"({"flags": {"f": {"variants": {"on": true}, "defaultVariant": "off"}}})",
       "/flags/f/defaultVariant: there is no variant \"off\""},
      {R"({"flags": {"f": {"variants": {"on": true}, "defaultVariant": true}}})",
       "/flags/f/defaultVariant: must be the name of a variant"},
      {R"({"flags": {"f": {"variants": {"on": true}, "targeting": "on"}}})",
       "/flags/f/targeting: must be a rule"},
      {R"({"flags": {"f": {"variants": {"on": true}, "metadata": {"a": []}}}})",
       "/flags/f/metadata/a: must be a boolean, a string or a number"},
      {R"({"flags": {}, "metadata": 1})", "/metadata: must be an object"},
      {R"({"flags": {}, "$evaluators": 1})", "/$evaluators: must be an object"},
      {R"({"flags": {}, "$evaluators": {"e": {"foo": 1}}})",
       "/$evaluators/e: unknown operator \"foo\""},
      {R"({"flags": {}, "$evaluators": {"e": {"!": {"$ref": "e"}}}})",
       "/$evaluators/e/!/0/$ref: the evaluator refers to itself"},
  };
  for (const auto& [document, fault] : cases) EXPECT_EQ(FaultOf(document), fault) << document;
}

TEST(FlagSetTest, RefusesRulesThatCannotBeEvaluated) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({"pow": [1, 2]})", ": unknown operator \"pow\""},
      {R"({"if": [{"mising": "a"}, "on"]})",
       "/if/0: unknown operator \"mising\"; do you mean \"missing\"?"},
      {R"({"if": [true, "oof"]})", ": there is no variant \"oof\"; do you mean \"off\"?"},
      {R"({"if": [true, ["on"]]})", R"(: there is no variant "[\"on\"]")"},
      {R"({"map": [[1]]})", "/map: map does not take 1 arguments"},
      {R"({"if": [true, "on"], "or": []})", ": a rule has one operator, but this has 2"},
      {R"({"if": [{}, "on"]})", "/if/0: a rule has one operator, but this has 0"},
      {R"({"if": [true, "maybe"]})", ": there is no variant \"maybe\""},
      {R"({"if": [true, "on", "maybe"]})", ": there is no variant \"maybe\""},
      {R"({"if": [true, true]})", ": there is no variant \"true\""},
      {R"({"==": [1]})", "/==: == does not take 1 arguments"},
      {R"({"<": [1, 2, 3, 4]})", "/<: < does not take 4 arguments"},
      {R"({"starts_with": ["abc"]})", "/starts_with: starts_with does not take 1 arguments"},
      {R"({"ends_with": [{"var": "a"}, 1]})", "/ends_with/1: must be a string, or a rule"},
      {R"({"sem_ver": [{"var": "v"}, "===", "1.0.0"]})",
       "/sem_ver/1: must be one of = != < <= > >= ^ ~"},
      {R"({"sem_ver": [{"var": "v"}, {"var": "o"}, "1.0.0"]})",
       "/sem_ver/1: must be one of = != < <= > >= ^ ~"},
      {R"({"sem_ver": [{"var": "v"}, "=", "latest"]})",
       "/sem_ver/2: must be a version, such as 1.2.3"},
      {R"({"var": true})", "/var: must be the name of an attribute, such as \"user.country\""},
      {R"({"var": "$flagd.user"})", "/var: $flagd has only $flagd.flagKey and $flagd.timestamp"},
      {R"({"$ref": "e"})", "/$ref: there is no evaluator \"e\""},
      {R"({"$ref": 1})", "/$ref: must be the name of an evaluator"},
      {R"({"fractional": []})", "/fractional: fractional does not take 0 arguments"},
      {R"({"fractional": [5, ["on", 1]]})",
       "/fractional/0: must be a rule, such as {\"var\": \"email\"}, or [variant, weight]"},
      {R"({"fractional": [["on", 1], "off"]})", "/fractional/1: must be [variant, weight]"},
      {R"({"fractional": [["on", 1.5]]})",
       "/fractional/0/1: must be a non-negative integer, or a rule"},
      {R"({"fractional": [["on", -1]]})",
       "/fractional/0/1: must be a non-negative integer, or a rule"},
      {R"({"fractional": [["on", {"w": 1}]]})", "/fractional/0/1: unknown operator \"w\""},
      {R"({"fractional": [["on", 0], ["off", 0]]})",
       "/fractional: the weights must add up to more than 0"},
      {R"({"fractional": [{"var": "email"}]})",
       "/fractional: the weights must add up to more than 0"},
      {R"({"fractional": [["on", 2147483647], ["off", 1]]})",
       "/fractional: the weights must add up to 2147483647 at most"},
      {R"({"fractional": [["on", 1], ["maybe", 1]]})", ": there is no variant \"maybe\""},
  };
  for (const auto& [rule, fault] : cases) EXPECT_EQ(FaultOfRule(rule), fault) << rule;
}

TEST(FlagSetTest, RefusesWhatWouldTakeTooLong) {
  std::string deep = "1", list;
  for (int i = 0; i < 100'000; ++i) list += "[";
  for (int i = 0; i < 100; ++i) deep = R"({"!": )" + deep + "}";
  EXPECT_THAT(FaultOfRule(deep), HasSubstr("nested deeper than 64 levels"));
  EXPECT_THAT(FaultOfRule(R"({"in": [1, )" + list + std::string(100'000, ']') + "]}"),
              HasSubstr("nested deeper than 64 levels"));

  // Each evaluator has the one before it twice: 2^30 parts in 30 lines.
  Json evaluators = {{"e0", {{"!", true}}}};
  for (int i = 1; i <= 30; ++i) {
    const Json before = {{"$ref", "e" + std::to_string(i - 1)}};
    evaluators["e" + std::to_string(i)] = {{"and", {before, before}}};
  }
  EXPECT_THAT(FaultOf(Json({{"flags", Json::object()}, {"$evaluators", evaluators}}).dump()),
              HasSubstr("more than 100000 parts"));
}

constexpr std::string_view kDocument = R"({
  "$schema": "https://flagd.dev/schema/v0/flags.json",
  "flags": {
    "static": {"state": "ENABLED", "variants": {"on": true, "off": false}, "defaultVariant": "on",
               "metadata": {"team": "web"}},
    "disabled": {"state": "DISABLED", "variants": {"on": true}, "defaultVariant": "on"},
    "no-default": {"variants": {"on": true}, "defaultVariant": null, "targeting": {}},
    "targeted": {"variants": {"true": 1, "other": 2}, "defaultVariant": "other", "targeting":
                 {"if": [{"var": "name"}, {"var": "name"}, null]}}
  },
  "metadata": {"team": "core", "version": 3}
})";

FlagSet Parsed(std::string_view document) {
  absl::StatusOr<FlagSet> set = FlagSet::Parse(Json::parse(document));
  EXPECT_TRUE(set.ok()) << set.status();
  return *std::move(set);
}

TEST(FlagSetTest, SaysWhyAFlagHasItsValue) {
  const FlagSet set = Parsed(kDocument);
  // "VARIANT REASON CODE"
  const auto evaluate = [&](std::string_view flag, FlagValue::Structure attributes = {}) {
    const EvaluationContext context{.attributes = std::move(attributes)};
    const Resolution found = set.Evaluate({.flag = flag, .context = context});
    EXPECT_EQ(found.value == nullptr, found.variant.empty());
    EXPECT_EQ(found.error_message.empty(), found.error_code.empty());
    return std::string(found.variant) + " " + std::string(found.reason) + " " +
           std::string(found.error_code);
  };
  EXPECT_EQ(evaluate("static"), "on STATIC ");
  EXPECT_EQ(evaluate("disabled"), " DISABLED ");
  EXPECT_EQ(evaluate("no-default"), " DEFAULT ");
  EXPECT_EQ(evaluate("nowhere"), " ERROR FLAG_NOT_FOUND");
  EXPECT_EQ(evaluate("targeted"), "other DEFAULT ");
  EXPECT_EQ(evaluate("targeted", {{"name", "other"}}), "other TARGETING_MATCH ");
  EXPECT_EQ(evaluate("targeted", {{"name", true}}), "true TARGETING_MATCH ");
  EXPECT_EQ(evaluate("targeted", {{"name", "nobody"}}), " ERROR GENERAL");
  EXPECT_EQ(evaluate("targeted", {{"name", FlagValue::List{"true"}}}), " ERROR GENERAL");
}

TEST(FlagSetTest, MetadataOfTheFlagComesFirst) {
  const FlagSet set = Parsed(kDocument);
  const Resolution found = set.Evaluate({.flag = "static", .context = {}});
  EXPECT_EQ(set.MetadataOf(found), (FlagValue::Structure{{"team", "web"}, {"version", 3}}));
}

// With a copy for each flag, the list alone would take 8 GB.
TEST(FlagSetTest, FlagsShareEvaluatorsAndMetadata) {
  Json document = {{"$evaluators", {{"ids", std::vector<int>(50'000, 7)}}}};
  for (int i = 0; i < 3000; ++i) {
    document["metadata"]["key" + std::to_string(i)] = i;
    document["flags"][std::to_string(i)] =
        Json::parse(R"({"variants": {"true": 1}, "targeting": {"!!": [[{"$ref": "ids"}]]}})");
  }
  const absl::StatusOr<FlagSet> set = FlagSet::Parse(document);
  ASSERT_TRUE(set.ok()) << set.status();
  const Resolution found = set->Evaluate({.flag = "2999", .context = {}});
  EXPECT_EQ(found.variant, "true");
  EXPECT_TRUE(found.metadata->empty());
  EXPECT_EQ(set->MetadataOf(found).size(), 3000U);
}

TEST(FlagSetTest, TellsWhatHasChanged) {
  Json document = Json::parse(kDocument);
  const FlagSet before = Parsed(kDocument);
  EXPECT_THAT(FlagSet::Changes(before, before), ElementsAre());
  document["flags"].erase("disabled");
  document["flags"]["new"] = document["flags"]["static"];
  document["flags"]["targeted"]["defaultVariant"] = "true";
  const FlagSet now = Parsed(document.dump());
  EXPECT_THAT(FlagSet::Changes(before, now), ElementsAre("disabled", "new", "targeted"));
  EXPECT_THAT(FlagSet::Changes(now, before), ElementsAre("disabled", "new", "targeted"));
  document["metadata"]["version"] = 4;
  EXPECT_EQ(FlagSet::Changes(now, Parsed(document.dump())).size(), now.size());
}

}  // namespace
}  // namespace conclave::flags
