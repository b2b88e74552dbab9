// What schemas say of values, in the words that people read, and which schemas are refused.
#include "client/documents/schema/schema.h"

#include <gtest/gtest.h>

#include <ctime>
#include <string>

#include "base/text.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// "/pointer: message" for each fault, or why the schema is refused.
std::string Check(const json& schema, const json& value) {
  const absl::StatusOr<Schema> compiled = Schema::Compile(schema);
  if (!compiled.ok()) return "refused: " + std::string(MessageOf(compiled.status()));
  std::string text;
  for (const SchemaFault& fault : compiled->Check(value)) {
    text += (text.empty() ? "" : "\n") + fault.pointer + ": " + fault.message;
  }
  return text;
}

std::string CheckTexts(std::string_view schema, std::string_view value) {
  return Check(json::parse(schema), json::parse(value));
}

TEST(SchemaTest, FaultsSayWhatIsWantedAndWhatIsThere) {
  const char* const cases[][3] = {
      {R"({"minimum": 1})", "-3", ": must be at least 1, but is -3"},
      {R"({"maximum": 1.5})", "2", ": must be at most 1.5, but is 2"},
      {R"({"exclusiveMinimum": 0})", "0", ": must be above 0, but is 0"},
      {R"({"exclusiveMaximum": 10})", "10.0", ": must be below 10, but is 10.0"},
      {R"({"multipleOf": 0.01})", "0.075", ": must be a multiple of 0.01, but is 0.075"},
      {R"({"type": "integer"})", R"("5")", ": must be an integer, but is \"5\""},
      {R"({"type": ["string", "null", "array"]})", "{}",
       ": must be null, a string or a list, but is an empty object"},
      {R"({"enum": ["a", "b", 3]})", R"("c")", R"(: must be "a", "b" or 3, but is "c")"},
      {R"({"const": {"a": 1}})", "true", ": must be an object, but is true"},
      {R"({"minLength": 2})", R"("ä")", ": must have at least 2 characters, but has 1"},
      {R"({"maxLength": 1})", R"("ab")", ": must have at most 1 character, but has 2"},
      {R"({"pattern": "^a+$"})", R"("b\n")", R"(: must match the pattern "^a+$", but is "b\n")"},
      {R"({"minItems": 1})", "[]", ": must have at least 1 item, but has 0"},
      {R"({"uniqueItems": true})", "[1, 2, 1.0]",
       ": must have unique items, but the items at indexes 0 and 2 are equal"},
      {R"({"required": ["a", "b"]})", R"({"b": 1})", ": lacks the key \"a\""},
      {R"({"maxProperties": 1})", R"({"a": 1, "b": 1})", ": must have at most 1 key, but has 2"},
      {R"({"not": {"type": "null"}})", "null", ": must not be what \"not\" describes, but is null"},
      {R"({"properties": {"workers": {}}, "additionalProperties": false})", R"({"wrokers": 1})",
       "/wrokers: the key \"wrokers\" is not known here; do you mean \"workers\"?"},
      {R"({"properties": {"a/b": {"items": {"type": "null"}}}})", R"({"a/b": [null, 1, 2]})",
       "/a~1b/1: must be null, but is 1\n/a~1b/2: must be null, but is 2"},
      {R"({"properties": {"a": false}})", R"({"a": 1})", "/a: is not allowed"},
      {R"({"anyOf": [{"type": "string"}, {"minimum": 5}]})", "1",
       ": must be a string, but is 1; or must be at least 5, but is 1"},
      {R"({"anyOf": [{"type": "string"}, {"properties": {"a": {"type": "null"}}}]})", R"({"a": 1})",
       "/a: must be null, but is 1"},
      {R"({"oneOf": [{"minimum": 1}, {"minimum": 2}, {"minimum": 3}]})", "2",
       ": must match only one of 3 choices, but matches those at indexes 0 and 1"},
      {R"({"if": {"minimum": 5}, "then": {"maximum": 6}, "else": {"maximum": 1}})", "3",
       ": must be at most 1, but is 3"},
      {R"({"contains": {"const": 1}, "maxContains": 1})", "[1, 1]",
       ": must have at most 1 of the items that \"contains\" describes, but has 2"},
      {R"({"propertyNames": {"maxLength": 1}})", R"({"ab": 1})",
       "/ab: the key must have at most 1 character, but has 2"},
      {R"({"dependencies": {"cert": ["key"]}})", R"({"cert": 1})",
       R"(: lacks the key "key", which "cert" needs)"},
      {R"({"allOf": [{"properties": {"workers": {}}}], "unevaluatedProperties": false})",
       R"({"wrokers": 1})",
       R"(/wrokers: the key "wrokers" is not known here; do you mean "workers"?)"},
  };
  for (const auto& [schema, value, faults] : cases) EXPECT_EQ(CheckTexts(schema, value), faults);
}

TEST(SchemaTest, NumbersAreExact) {
  const char* const fitting[][2] = {
      {R"({"multipleOf": 0.01})", "0.07"},
      {R"({"multipleOf": 0.01})", "19.99"},
      {R"({"multipleOf": 0.0001})", "0.0075"},
      {R"({"multipleOf": 1e-300})", "1e300"},
      {R"({"multipleOf": 3})", "-9223372036854775806"},
      {R"({"const": 1})", "1.0"},
      {R"({"enum": [9007199254740992]})", "9007199254740992.0"},
      {R"({"type": "integer"})", "1e300"},
      {R"({"maximum": 18446744073709551615})", "18446744073709551615"},
      {R"({"uniqueItems": true})", "[9007199254740993, 9007199254740992]"},
      {R"({"maxLength": 2.0})", R"("ab")"},
  };
  for (const auto& [schema, value] : fitting)
    EXPECT_EQ(CheckTexts(schema, value), "") << schema << value;
  const char* const others[][2] = {
      {R"({"multipleOf": 0.123456789})", "1e308"},
      {R"({"multipleOf": 2})", "9223372036854775807"},
      {R"({"multipleOf": 1e300})", "1e-300"},
      {R"({"const": 9007199254740992})", "9007199254740993"},
      {R"({"minimum": 9007199254740993})", "9007199254740992.0"},
      {R"({"exclusiveMaximum": 18446744073709551615})", "18446744073709551615"},
      {R"({"const": 1})", "true"},
      {R"({"enum": [[0]]})", "[false]"},
  };
  for (const auto& [schema, value] : others)
    EXPECT_NE(CheckTexts(schema, value), "") << schema << value;
}

TEST(SchemaTest, WhatCannotBeCheckedIsRefusedByName) {
  const char* const cases[][2] = {
      {R"({"$id": "http://a/c/d", "not": {"$ref": "../b#/e"}})",
       "/not/$ref: $ref names a schema that was not supplied, and schemas are never fetched: save "
       "it as a file and give conclavectl --ref http://a/b=FILE"},
      {R"({"$ref": "#a"})", R"(/$ref: $ref names "#a", which does not exist)"},
      {R"({"dependentRequired": {"a": "b"}})",
       R"(/dependentRequired: dependentRequired must have a list of keys for "a", but has "b")"},
      {R"({"$ref": "#/$defs/a"})", R"(/$ref: $ref names "#/$defs/a", which does not exist)"},
      {R"({"$schema": "https://json-schema.org/draft/2020-12/schema", "items": [{}]})",
       "/items: items must be one schema (prefixItems has one for each), but is a list"},
      {R"({"type": "text"})",
       R"(/type: type must be array, boolean, integer, null, number, object or string, but is "text")"},
      {R"({"minimum": "1"})", R"(/minimum: minimum must be a number, but is "1")"},
      {R"({"multipleOf": 0})", "/multipleOf: multipleOf must be above 0, but is 0"},
      {R"({"minLength": -1})", "/minLength: minLength must be a non-negative integer, but is -1"},
      {R"({"required": "a"})", R"(/required: required must be a list of keys, but is "a")"},
      {R"({"anyOf": []})",
       "/anyOf: anyOf must be a list of one schema or more, but is an empty list"},
      {R"({"not": 1})", "/not: must be an object, true or false, but is 1"},
      {"[]", "the schema must be an object, true or false, but is an empty list"},
      {R"~({"patternProperties": {"a(": {}}})~",
       R"~(/patternProperties/a(: the pattern "a(" cannot be used: a ( is not closed)~"},
      {R"({"$ref": "#"})", "the schema $ref forms a cycle that leads back to this schema"},
      {R"({"properties": {"\u001b[31m": 1}})",
       R"(/properties/\u001b[31m: must be an object, true or false, but is 1)"},
  };
  for (const auto& [schema, fault] : cases) {
    EXPECT_EQ(CheckTexts(schema, "0"), std::string("refused: ") + fault);
  }
}

TEST(SchemaTest, SchemasMayReferToThemselvesForParts) {
  const char* const tree =
      R"({"$defs": {"no~de/%": {"properties": {"next": {"$ref": "#/$defs/no~0de~1%25"}},
      "required": ["name"]}}, "$ref": "#/$defs/no~0de~1%25", "x-note": 1, "format": "ignored"})";
  EXPECT_EQ(CheckTexts(tree, R"({"name": 1, "next": {"name": 2}})"), "");
  EXPECT_EQ(CheckTexts(tree, R"({"name": 1, "next": {"name": 2, "next": {}}})"),
            "/next/next: lacks the key \"name\"");
  json deep = json::object();
  for (int i = 0; i < 200; ++i) deep = {{"next", deep}, {"name", i}};
  EXPECT_EQ(Check(json::parse(tree), deep), ": is nested too deeply to be checked by this schema");
}

TEST(SchemaTest, DeepestDocumentMayTakeSeveralReferencesForEachLevel) {
  const json schema = json::parse(R"({"items": {"$ref": "#/$defs/a"}, "type": "array",
      "$defs": {"a": {"$ref": "#/$defs/b"}, "b": {"$ref": "#"}}})");
  EXPECT_EQ(Check(schema, json::parse(std::string(64, '[') + std::string(64, ']'))), "");
}

TEST(SchemaTest, EndlessDynamicReferenceEndsTheCheck) {
  EXPECT_EQ(CheckTexts(R"({"$dynamicAnchor": "a", "$dynamicRef": "#a"})", "1"),
            ": is nested too deeply to be checked by this schema");
}

TEST(SchemaTest, CheckAddsTheStepsThatItUsed) {
  std::size_t steps = 10;
  EXPECT_TRUE(Schema::Compile({{"items", true}})->Check(json::array({1, 2}), &steps).empty());
  EXPECT_EQ(steps, 13U);
}

// No schema may hold up whoever reads a configuration.
TEST(SchemaTest, ChecksTakeBoundedTime) {
  json doubling = {{"$ref", "#/$defs/0"}};
  for (int i = 0; i < 60; ++i) {
    const json next = {{"$ref", "#/$defs/" + std::to_string(i + 1)}};
    doubling["$defs"][std::to_string(i)] = {{"anyOf", json::array({next, next})}};
  }
  doubling["$defs"]["60"] = false;
  json numbers = json::array(), long_texts = json::array();
  for (int i = 0; i < 200'000; ++i) numbers.push_back(i);
  for (int i = 0; i < 100; ++i) long_texts.push_back(std::string(10'000, 'a') + std::to_string(i));
  json keys = json::object(), patterns = json::object();
  for (int i = 0; i < 20'000; ++i) keys[std::string(20, 'a') + std::to_string(i)] = i;
  for (int i = 0; i < 900; ++i) patterns["a.*" + std::to_string(i) + "$"] = json::object();
  const std::string many = ": takes too many steps to be checked by this schema";
  const std::tuple<json, json, std::string> cases[] = {
      {doubling, 1, many},
      {{{"additionalProperties", {{"anyOf", std::vector<bool>(5000, false)}}}},
       {{std::string(500'000, 'k'), 1}},
       many},
      {{{"uniqueItems", true}}, numbers, ""},
      {{{"items", {{"enum", numbers}}}}, numbers, ""},
      {{{"uniqueItems", true}}, long_texts, ""},
      {{{"pattern", "(a?){900}[bc]"}}, std::string(500'000, 'a'), many},
      {{{"patternProperties", patterns}}, keys, many},
      {{{"pattern", "(x+x+)+y"}},
       std::string(500'000, 'x'),
       ": must match the pattern \"(x+x+)+y\", but is \"" + std::string(60, 'x') + "\"..."},
  };
  for (const auto& [schema, value, faults] : cases) {
    const std::clock_t begun = std::clock();  // CPU time, which other processes do not affect
    EXPECT_EQ(Check(schema, value), faults);
    EXPECT_LT((std::clock() - begun) / CLOCKS_PER_SEC, 30) << schema.dump().substr(0, 100);
  }
}

TEST(SchemaTest, SchemasTakeBoundedTime) {
  json chain = {{"$ref", "#/$defs/0"}}, patterns = json::object(), nested = true;
  for (int i = 0; i < 50'000; ++i) {
    chain["$defs"][std::to_string(i)] = {{"$ref", "#/$defs/" + std::to_string(i + 1)}};
  }
  chain["$defs"]["50000"] = true;
  for (int i = 0; i < 5000; ++i)
    patterns["a{" + std::to_string(i % 1000) + "}" + std::to_string(i)] = true;
  for (int i = 0; i < 100; ++i) nested = {{"not", nested}};
  const std::clock_t begun = std::clock();  // CPU time, which other processes do not affect
  EXPECT_NE(Check(chain, 1).find("a chain of $ref is longer than 64"), std::string::npos);
  EXPECT_NE(Check({{"patternProperties", patterns}}, 1).find("too large together"),
            std::string::npos);
  EXPECT_NE(Check(nested, 1).find("is nested in more than 64 schemas"), std::string::npos);
  EXPECT_LT((std::clock() - begun) / CLOCKS_PER_SEC, 30);
}

}  // namespace
}  // namespace conclave::config
