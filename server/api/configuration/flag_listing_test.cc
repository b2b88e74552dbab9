// The calls behind the console's list of flags: Flags, Edit, and the warnings of Check.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kListFlags[] = "/conclavepb.Configuration/Flags";
constexpr char kEditText[] = "/conclavepb.Configuration/Edit";
constexpr char kListedFlags[] = R"(flags:
  a/b:  # sale
    variants: {"on": true, "off": false}
    defaultVariant: "off"
    targeting: {if: [{var: vip}, "on"]}
    description: Sale
  key:
    state: DISABLED
    variants: {live: hunter1}
)";

class FlagListingTest : public ::testing::Test {
 protected:
  FlagListingTest() {
    request_.set_name("shop");
    request_.set_format("yaml");
    (*request_.mutable_documents())["shop"] = kListedFlags;
    (*request_.mutable_documents())["shop@eu"] = "flags: {a/b: {state: DISABLED}}";
  }

  conclavepb::ConfigurationFlagsResponse List() {
    return *api_.Ask<conclavepb::ConfigurationFlagsResponse>(kListFlags, request_);
  }
  std::string Error() { return std::string(api_.StatusOf(kListFlags, request_).message()); }

  TestApi api_;
  conclavepb::ConfigurationFlagsRequest request_;
};

TEST_F(FlagListingTest, DescribesAndEvaluatesEachFlag) {
  request_.set_context(R"({"vip": true})");
  const auto response = List();
  ASSERT_EQ(response.flags_size(), 2);
  const conclavepb::ConfigurationFlag& sale = response.flags(0);
  EXPECT_TRUE(sale.enabled());
  EXPECT_EQ(sale.default_variant(), "off");
  EXPECT_EQ(sale.variants().at("on"), "true");
  EXPECT_EQ(sale.targeting(), R"({"if":[{"var":"vip"},"on"]})");
  EXPECT_EQ(sale.description(), "Sale");
  EXPECT_THAT(sale.layers(), ElementsAre("eu"));
  EXPECT_EQ(sale.variant() + " " + sale.reason(), "on TARGETING_MATCH");
  EXPECT_FALSE(response.flags(1).enabled());
  EXPECT_EQ(response.flags(1).layers_size(), 0);
  request_.add_layers("eu");
  EXPECT_EQ(List().flags(0).reason(), "DISABLED");
}

TEST_F(FlagListingTest, MasksSecretsAtEveryDepth) {
  request_.set_context("{}");
  EXPECT_THAT(List().SerializeAsString(), HasSubstr("hunter1"));
  const auto mark = [&](const std::string& flag) {
    request_.set_schema(R"({"properties": {"flags": {"properties": {"key": )" + flag + "}}}}");
    const auto response = List();
    EXPECT_THAT(response.SerializeAsString(), Not(HasSubstr("hunter1")));
    return response.flags(1).masked();
  };
  EXPECT_FALSE(
      mark(R"({"properties": {"variants": {"additionalProperties": {"writeOnly": true}}}})"));
  EXPECT_TRUE(mark(R"({"properties": {"variants": {"writeOnly": true}}})"));
  EXPECT_TRUE(mark(R"({"writeOnly": true})"));
  request_.set_schema(R"({"writeOnly": true})");
  EXPECT_THAT(Error(), HasSubstr("marks all of them as secret"));
}

TEST_F(FlagListingTest, RejectsInvalidRequests) {
  request_.set_context("[]");
  EXPECT_THAT(Error(), HasSubstr("invalid context: the context must be a JSON object"));
  request_.add_layers("us");
  EXPECT_THAT(Error(), HasSubstr("lacks the text of shop@us"));
  (*request_.mutable_documents())["shop@us"] = "flags: {key: {state: OFF}}";
  EXPECT_THAT(Error(), HasSubstr("/flags/key/state"));
  request_.set_context(std::string(1'000'001, ' '));
  EXPECT_THAT(Error(), HasSubstr("the limits are"));
}

TEST_F(FlagListingTest, EditKeepsTheLayoutAndCheckWarnsOfOverridingLayers) {
  conclavepb::ConfigurationEditRequest edit;
  edit.set_name("shop");
  edit.set_format("yaml");
  edit.set_pointer("/flags/key/state");
  edit.set_value("ENABLED");
  EXPECT_THAT(api_.StatusOf(kEditText, edit).message(), HasSubstr("lacks the text of shop"));
  *edit.mutable_documents() = request_.documents();
  const std::string text = api_.Ask<conclavepb::ConfigurationEditResponse>(kEditText, edit)->text();
  std::string expected = kListedFlags;
  EXPECT_EQ(text, expected.replace(expected.find("DISABLED"), 8, "ENABLED"));

  conclavepb::ConfigurationCheckRequest check;
  check.set_name("shop");
  check.set_format("yaml");
  check.set_document(text);
  check.set_previous_document(kListedFlags);
  check.add_layers()->set_name("eu");
  const auto warnings = [&](const char* layer) {
    check.mutable_layers(0)->set_text(layer);
    return api_
        .Ask<conclavepb::ConfigurationCheckResponse>("/conclavepb.Configuration/Check", check)
        ->warnings();
  };
  EXPECT_EQ(warnings("flags: {a/b: {state: DISABLED}}").size(), 0);
  constexpr char kOverriding[] = "flags: {key: {state: DISABLED}}";
  ASSERT_EQ(warnings(kOverriding).size(), 1);
  EXPECT_THAT(warnings(kOverriding)[0].message(), HasSubstr("overrides /flags/key/state: eu"));
  check.set_schema(R"({"properties": {"flags": {"writeOnly": true}}})");
  EXPECT_THAT(warnings(kOverriding)[0].message(), HasSubstr("overrides a part of a secret: eu"));
}

}  // namespace
}  // namespace conclave::server
