#include "client/documents/check/merged.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::config {
namespace {

using ::testing::StartsWith;

constexpr char kSchema[] =
    R"({"properties": {"limits": {"properties": {"max": {"maximum": 10}}}}})";

TEST(MergedTest, AFaultIsInTheLastTextThatHasThePart) {
  Texts texts{.name = "checkout",
              .document = "{\n  \"limits\": {\"max\": 3}\n}",
              .layers = {{"eu", "{\"limits\": {\n\"max\": 12}}"}, {"host7", "{\"port\": 1}"}},
              .schema = kSchema};
  const Merged merged = Merge(texts);
  ASSERT_EQ(merged.faults.size(), 1U);
  EXPECT_EQ(TextOf(merged.faults[0]), "checkout@eu:2: /limits/max: must be at most 10, but is 12");
  texts.layers.erase(texts.layers.begin());
  EXPECT_EQ(Merge(texts).faults.size(), 0U);
  EXPECT_EQ(Merge(texts).value, (nlohmann::json{{"limits", {{"max", 3}}}, {"port", 1}}));
}

TEST(MergedTest, TellsTheLineOfWhatCannotBeRead) {
  const Merged merged = Merge({.name = "checkout", .document = "{\n  \"port\": 80,\n}"});
  ASSERT_EQ(merged.faults.size(), 1U);
  EXPECT_THAT(merged.faults[0].message, StartsWith("line 2, column 13: "));
  EXPECT_EQ(LineOf(merged.faults[0]), 2U);
  EXPECT_EQ(LineOf({.line = 7, .message = "line 2, column 1: "}), 7U);
  EXPECT_EQ(LineOf({.message = "lines are long"}), 0U);
}

TEST(MergedTest, SaysWhyATextIsNoSchema) {
  EXPECT_FALSE(FaultOfSchema(kSchema).has_value());
  EXPECT_THAT(TextOf(*FaultOfSchema("{")), StartsWith("the schema: line 1, column "));
  const std::string text = "{\"properties\": {\n  \"port\": {\"type\": \"int\"}\n}}";
  const Fault fault = *FaultOfSchema(text);
  EXPECT_EQ(fault.line, 2U);
  EXPECT_EQ(fault.pointer, "/properties/port/type");
  const Merged merged = Merge({.name = "checkout", .document = "{}", .schema = text});
  ASSERT_EQ(merged.faults.size(), 1U);
  EXPECT_THAT(TextOf(merged.faults[0]),
              StartsWith("the schema of checkout:2: /properties/port/type: type must be "));
}

}  // namespace
}  // namespace conclave::config
