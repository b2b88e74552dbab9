#include "client/documents/flags/flag_document.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace conclave::flags {
namespace {

bool CountsAsFlags(std::string_view name, std::string_view text) {
  return IsFlagDocument(name, nlohmann::json::parse(text));
}

std::vector<std::string> WarningLines(std::string_view name, std::string_view text) {
  std::vector<std::string> lines;
  for (const Warning& warning : Warnings(name, nlohmann::json::parse(text))) {
    lines.push_back(warning.pointer + ": " + warning.message);
  }
  return lines;
}

std::vector<std::string> WarningsOfRule(const std::string& rule) {
  return WarningLines(
      "flags", R"({"flags": {"f": {"variants": {"on": 1, "off": 0}, "targeting": )" + rule + "}}}");
}

TEST(FlagDocumentTest, IsRecognizedByItsName) {
  for (const char* const name :
       {"flags", "flags@eu", "flags.yaml", "flags.toml@eu", "a.flagd", "a.flagd.yml"}) {
    for (const char* const text :
         {"{}", "[]", R"({"flags": []})", R"({"flags": {"a": true}})",
          R"({"flag": {"a": {"defaultVariant": "on"}}})", R"({"a": {"variants": {"on": true}}})"}) {
      EXPECT_TRUE(CountsAsFlags(name, text)) << name << " " << text;
      EXPECT_FALSE(CountsAsFlags("compiler-flags", text)) << text;
    }
  }
}

TEST(FlagDocumentTest, IsRecognizedByItsSchemaOrItsShape) {
  for (const char* const text :
       {R"({"$schema": "https://flagd.dev/schema/v0/flags.json"})",
        R"({"flags": {"a": {"variants": {}}}})",
        R"({"flags": {"a": 1, "b": {"defaultVariant": "on"}}})",
        R"({"flags": {"a": {"state": "ENABLED", "variant": {"on": true}}}})"}) {
    EXPECT_TRUE(CountsAsFlags("shop", text)) << text;
  }
}

TEST(FlagDocumentTest, OrdinaryDocumentsMayHaveAKeyNamedFlags) {
  for (const char* const text :
       {R"({"flags": ["-O2"]})", R"({"flags": {"dark": true}, "port": 80})", R"("flags")",
        R"({"flags": {"a": {"state": "ENABLED"}}})",
        R"({"$schema": 1, "flags": {"a": {"variants": [1]}}})"}) {
    EXPECT_FALSE(CountsAsFlags("shop", text)) << text;
    EXPECT_THAT(WarningLines("shop", text), testing::IsEmpty()) << text;
  }
}

TEST(FlagDocumentTest, OrdinarySettingsNamedFlagsGetAWarning) {
  EXPECT_FALSE(CountsAsFlags("flags", R"({"dark": true})"));
  EXPECT_THAT(WarningLines("flags", R"({"dark": true})"),
              testing::ElementsAre(testing::HasSubstr("no key \"flags\"")));
}

TEST(FlagDocumentTest, WarnsOfUnknownKeys) {
  EXPECT_THAT(
      WarningLines("flags", R"({"evaluators": {}, "flags": {"a/b": {"variants": {"on": 1},
          "description": "", "owner": "web", "targetting": {}}}})"),
      testing::ElementsAre(
          R"(/evaluators: unknown key "evaluators" is ignored; do you mean "$evaluators"?)",
          R"(/flags/a~1b/owner: unknown key "owner" is ignored)",
          R"(/flags/a~1b/targetting: unknown key "targetting" is ignored; do you mean "targeting"?)"));
  nlohmann::json many;
  for (int i = 0; i < 50; ++i) many["flags"][std::to_string(i)] = {{"x", 1}, {"y", 1}, {"z", 1}};
  EXPECT_EQ(Warnings("flags", many).size(), 20U);
}

TEST(FlagDocumentTest, WarnsOfRulesThatCanReturnAMissingVariant) {
  const std::string warning =
      R"(/flags/f/targeting: the rule can return "oof", but there is no such variant; do you mean "off"?)";
  EXPECT_THAT(WarningsOfRule(R"({"var": ["choice", "oof"]})"), testing::ElementsAre(warning));
  EXPECT_THAT(WarningsOfRule(R"({"or": [{"and": [{"!": 1}, "on"]}, "oof"]})"),
              testing::ElementsAre(warning));
  EXPECT_THAT(
      WarningsOfRule(R"({"==": [{"var": "a"}, 1]})"),
      testing::ElementsAre(testing::HasSubstr("\"false\""), testing::HasSubstr("\"true\"")));
  EXPECT_THAT(WarningsOfRule(R"({"if": [{"==": [{"var": "a"}, "x"]}, "on", null]})"),
              testing::IsEmpty());
  EXPECT_THAT(WarningsOfRule(R"({"$ref": "absent"})"), testing::IsEmpty());
}

TEST(FlagDocumentTest, WarnsOfAConstantBucketingValue) {
  EXPECT_THAT(WarningsOfRule(R"({"fractional": ["email", ["on", 1], ["off", 1]]})"),
              testing::ElementsAre(testing::StartsWith(
                  "/flags/f/targeting/fractional/0: the bucketing value is constant")));
}

// With a copy of the name for each branch, this would take 7.5 GB.
TEST(FlagDocumentTest, BranchesShareALongName) {
  nlohmann::json document;
  document["$evaluators"]["e"] = std::string(500'000, 'x');
  nlohmann::json& flag = document["flags"]["f"];
  flag["variants"]["on"] = true;
  const auto branch = nlohmann::json::parse(R"({"if": [{"$ref": "e"}]})");
  for (int i = 0; i < 15'000; ++i) {
    flag["targeting"]["if"].push_back(1);
    flag["targeting"]["if"].push_back(branch);
  }
  EXPECT_EQ(Warnings("flags", document).size(), 1U);
}

}  // namespace
}  // namespace conclave::flags
