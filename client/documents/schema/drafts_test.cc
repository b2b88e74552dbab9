// What differs between the drafts, and the keywords that Debian's copy of the public test suite
// is too old for.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/documents/schema/keywords.h"
#include "client/documents/schema/schema.h"

namespace conclave::config {
namespace {

using nlohmann::json;

json InDraft(Draft draft, const char* text) {
  json schema = json::parse(text);
  if (draft != kAnyDraft) schema["$schema"] = UriOfDraft(draft);
  return schema;
}

// Returns a letter for drafts 4, 6, 7, 2019-09, 2020-12 and none: y for a valid value, n for an
// invalid one, and E for an invalid schema.
std::string VerdictsByDraft(const char* schema, const char* value) {
  std::string verdicts;
  for (const Draft draft : {kDraft4, kDraft6, kDraft7, kDraft2019, kDraft2020, kAnyDraft}) {
    const absl::StatusOr<Schema> compiled = Schema::Compile(InDraft(draft, schema));
    verdicts += !compiled.ok() ? 'E' : compiled->Check(json::parse(value)).empty() ? 'y' : 'n';
  }
  return verdicts;
}

TEST(SchemaDraftsTest, EachDraftHasItsKeywords) {
  const char* const cases[][3] = {
      {R"({"$ref": "#/definitions/a", "definitions": {"a": {}}, "maximum": 0})", "1", "yyynnn"},
      {R"({"const": 0})", "1", "ynnnnn"},
      {R"({"if": {}, "then": {"maximum": 0}})", "1", "yynnnn"},
      {R"({"type": "integer"})", "1.0", "nyyyyy"},
      {R"({"minimum": 1, "exclusiveMinimum": true})", "1", "nEEEEn"},
      {R"({"exclusiveMinimum": 1})", "1", "Ennnnn"},
      {R"({"items": [{}], "additionalItems": false})", "[1, 2]", "nnnnEn"},
      {R"({"items": {}, "additionalItems": false})", "[1, 2]", "yyyyyy"},
      {R"({"prefixItems": [false]})", "[1]", "yyyynn"},
      {R"({"contains": false, "minContains": 0})", "[1]", "ynnyyy"},
      {R"({"contains": true, "unevaluatedItems": false})", "[1]", "yyynyy"},
      {R"({"dependencies": {"a": {"required": ["b"]}}})", R"({"a": 1})", "nnnyyn"},
      {R"({"dependentRequired": {"a": ["b"]}})", R"({"a": 1})", "yyynnn"},
      {R"({"not": {"$ref": "#a"}, "definitions": {"a": {"id": "#a"}}})", "1", "nEEEEE"},
      {R"({"not": {"$ref": "#a"}, "$defs": {"a": {"$anchor": "a"}}})", "1", "EEEnnn"},
      {R"({"not": {"$ref": "urn:x:a"}, "$defs": {"a": {"$id": "urn:x:a"}}})", "1", "Ennnnn"},
      {R"({"format": "email", "nullable": 5, "x-a": {"type": 1}, "title": 1})", R"("a")", "yyyyyy"},
      {R"({"$defs": {"unused": {"$ref": "http://a/b"}}})", "1", "yyyyyy"},
  };
  for (const auto& [schema, value, verdicts] : cases) {
    EXPECT_EQ(VerdictsByDraft(schema, value), verdicts) << schema;
  }
}

TEST(SchemaDraftsTest, OnlySchemasThatFitEvaluate) {
  const char* const schema = R"({"unevaluatedProperties": false,
      "anyOf": [{"properties": {"a": {"const": 1}}}, {"properties": {"b": true}}],
      "if": {"properties": {"c": {"const": 1}}}, "not": {"not": {"properties": {"d": true}}}})";
  EXPECT_EQ(VerdictsByDraft(schema, R"({"a": 1, "b": 1, "c": 1})"), "yyyyyy");
  for (const char* value : {R"({"a": 2})", R"({"c": 2})", R"({"d": 1})"}) {
    EXPECT_EQ(VerdictsByDraft(schema, value), "yyynnn") << value;
  }
  const char* const nested = R"({"allOf": [{"properties": {"a": true}},
      {"unevaluatedProperties": false}]})";
  EXPECT_EQ(VerdictsByDraft(nested, R"({"a": 1})"), "yyynnn");
}

TEST(SchemaDraftsTest, DynamicReferencesTakeTheOutermostAnchor) {
  const char* const dynamic = R"({"$id": "http://a/short", "$dynamicAnchor": "n", "maxItems": 1,
      "allOf": [{"$id": "tree", "$dynamicAnchor": "n", "items": {"$dynamicRef": "#n"}}]})";
  EXPECT_EQ(VerdictsByDraft(dynamic, "[[1, 2]]"), "yyyynn");
  const char* const fixed = R"({"$id": "http://a/short", "$dynamicAnchor": "n", "maxItems": 1,
      "allOf": [{"$id": "tree", "$anchor": "n", "items": {"$dynamicRef": "#n"}}]})";
  EXPECT_EQ(VerdictsByDraft(fixed, "[[1, 2]]"), "yyyyyy");
  const char* const recursive = R"({"$id": "http://a/short", "$recursiveAnchor": true,
      "maxItems": 1,
      "allOf": [{"$id": "tree", "$recursiveAnchor": true, "items": {"$recursiveRef": "#"}}]})";
  EXPECT_EQ(VerdictsByDraft(recursive, "[[1, 2]]"), "yyynyn");
}

TEST(SchemaDraftsTest, MetaschemasNeedNoFile) {
  const char* const seven = R"({"$ref": "https://json-schema.org/draft-07/schema"})";
  EXPECT_EQ(VerdictsByDraft(seven, R"({"items": [{"type": "null"}]})"), "yyyyyy");
  EXPECT_EQ(VerdictsByDraft(seven, R"({"items": [{"type": "nil"}]})"), "nnnnnn");
  const char* const part =
      R"({"$ref": "http://json-schema.org/draft-04/schema#/definitions/positiveInteger"})";
  EXPECT_EQ(VerdictsByDraft(part, "-1"), "nnnnnn");
  const char* const strict = R"({"$ref": "https://json-schema.org/draft/2020-12/schema",
      "$dynamicAnchor": "meta", "unevaluatedProperties": false})";
  EXPECT_EQ(VerdictsByDraft(strict, R"({"not": {"title": "a"}})"), "yyyyyy");
  EXPECT_EQ(VerdictsByDraft(strict, R"({"not": {"titel": "a"}})"), "yyyynn");
}

TEST(SchemaDraftsTest, SuppliedMetaschemaSelectsVocabularies) {
  json schema = json::parse(R"({"$schema": "urn:meta", "minimum": 5, "items": false,
      "$defs": {"meta": {"$id": "urn:meta", "$vocabulary": {
        "https://json-schema.org/draft/2020-12/vocab/applicator": true, "urn:other": false}}}})");
  EXPECT_TRUE(Schema::Compile(schema)->Check(1).empty());
  EXPECT_FALSE(Schema::Compile(schema)->Check(json::array({1})).empty());
  schema["$defs"]["meta"]["$vocabulary"]["urn:other"] = true;
  EXPECT_EQ(Schema::Compile(schema).status().message(),
            R"(the schema requires the vocabulary "urn:other", which is not supported)");
}

TEST(SchemaDraftsTest, WarnsAboutIgnoredKeywords) {
  const auto warnings = [](const json& schema) {
    std::vector<std::string> texts;
    for (const auto& [pointer, message] : WarningsOfSchema(schema)) {
      texts.push_back(pointer);
      texts.back().append(": ").append(message);
    }
    return texts;
  };
  const char* const schema = R"({"requried": [], "markdownDescription": "", "prefixItems": [{}],
      "definitions": {"a": {"$ref": "#", "minimum": 1, "title": ""}, "b": {"maximum": "1"}}})";
  const std::vector<std::string> expected = {
      "/prefixItems: prefixItems is ignored, because it is not a keyword of "
      "http://json-schema.org/draft-07/schema#",
      R"(/requried: the unknown keyword "requried" is ignored; do you mean "required"?)",
      "/definitions/a/minimum: minimum is ignored next to $ref in this draft; put the $ref into "
      "allOf",
      R"(/definitions/b/maximum: maximum must be a number, but is "1")"};
  EXPECT_EQ(warnings(InDraft(kDraft7, schema)), expected);
  EXPECT_EQ(warnings({{"$schema", "urn:a"}}),
            std::vector<std::string>{R"(/$schema: "urn:a" is not a known draft, so the schema is )"
                                     "read as draft 2020-12"});
}

}  // namespace
}  // namespace conclave::config
