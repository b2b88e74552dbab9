// A schema that somebody has stored, and a value that it judges: [schema, value, value, ...].
#include <string>
#include <vector>

#include "base/check.h"
#include "client/documents/schema/schema.h"
#include "client/documents/text/document.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace conclave::fuzz::config_schema {
namespace {

using config::Schema;
using config::SchemaFault;
using nlohmann::json;

bool IsJudged(const std::vector<SchemaFault>& faults) {
  return faults.empty() || (faults[0].message.find("too many steps") == std::string::npos &&
                            faults[0].message.find("too deeply") == std::string::npos);
}

// The schema within one that must give the same answer, or the opposite.
json Within(const char* keyword, const json& schema) {
  return {{"$defs", {{"it", schema}}}, {keyword, json::array({{{"$ref", "#/$defs/it"}}})}};
}

void Run(std::string_view input) {
  const absl::StatusOr<config::Document> document = config::ParseDocument("a", input);
  if (!document.ok() || !document->value.is_array() || document->value.empty()) return;
  const json& schema = document->value[0];
  const absl::StatusOr<Schema> compiled = Schema::Compile(schema);
  CHECK(compiled.ok() || absl::IsInvalidArgument(compiled.status()));
  for (const SchemaFault& warning : config::WarningsOfSchema(schema)) {
    CHECK_MSG(schema.contains(json::json_pointer(warning.pointer)), warning.pointer);
  }
  if (!compiled.ok()) return;
  // Pointers into the schema would lead elsewhere once it is within another.
  // A $schema counts only at the root.
  const bool refers = schema.dump().find("\"$") != std::string::npos;
  const absl::StatusOr<Schema> opposite = Schema::Compile({{"not", refers ? json(true) : schema}});
  const absl::StatusOr<Schema> same =
      Schema::Compile(Within("allOf", refers ? json(true) : schema));
  for (size_t i = 1; i < document->value.size(); ++i) {
    const json& value = document->value[i];
    const std::vector<SchemaFault> faults = compiled->ShowingSecrets().Check(value);
    for (const SchemaFault& fault : faults) {
      CHECK(!fault.message.empty());
      CHECK_MSG(value.contains(json::json_pointer(fault.pointer)), fault.pointer);
    }
    if (refers || !opposite.ok() || !same.ok() || !IsJudged(faults)) continue;
    const std::vector<SchemaFault> others = opposite->Check(value);
    CHECK(!IsJudged(others) || others.empty() != faults.empty());
    const std::vector<SchemaFault> again = same->Check(value);
    CHECK(!IsJudged(again) || again.empty() == faults.empty());
  }
}

std::vector<std::string> Seeds() {
  return {
      R"([{"type": "object", "properties": {"a": {"type": "integer", "minimum": 1, "multipleOf": 0.5}},
           "required": ["a"], "additionalProperties": false}, {"a": 2}, {"a": 0, "b": 1}, 5])",
      R"([{"items": {"enum": [1, "a", null]}, "prefixItems": [{"const": 2}], "uniqueItems": true,
           "maxItems": 3}, [2, 1, 1.0], ["a"], []])",
      R"([{"anyOf": [{"pattern": "^a\\s[^b-d]{2,3}$"}, {"minLength": 3}], "not": {"maxLength": 1}}, "a xy", "b"])",
      R"([{"$defs": {"t": {"patternProperties": {"\\p{L}": {"$ref": "#/$defs/t"}}, "maxProperties": 2}},
           "$ref": "#/$defs/t"}, {"a": {"b": {}}}, {"a": {"b": 1, "c": 2, "d": 3}}])",
      R"([{"if": {"type": ["string", "null"]}, "then": {"const": "x"}, "else": {"exclusiveMaximum": 1e9},
           "oneOf": [true, false, {"minProperties": 1}]}, "x", 3, {"a": 1}])",
      R"([{"$id": "http://a/b", "$dynamicAnchor": "n", "$ref": "c", "unevaluatedProperties": false,
           "$defs": {"c": {"$id": "c", "$dynamicAnchor": "n", "properties": {"a": {"$dynamicRef": "#n"}}}}},
          {"a": {"b": 1}}, {"a": {}}])",
      R"([{"$schema": "http://json-schema.org/draft-04/schema#", "items": [{"$ref": "#x"}], "additionalItems": false,
           "definitions": {"x": {"id": "#x", "minimum": 1, "exclusiveMinimum": true}}}, [1], [2, 3]])",
      R"([{"contains": {"pattern": "^(?!b)(a|c)\\1(?<=a)$"}, "unevaluatedItems": false,
           "propertyNames": {"maxLength": 1}, "dependencies": {"a": ["b"]}}, ["aa", 1], {"a": 1, "cc": 2}])",
  };
}

const AddTarget added({.name = "config_schema", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::config_schema
