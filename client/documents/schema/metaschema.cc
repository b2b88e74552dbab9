#include "client/documents/schema/index.h"

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "client/documents/schema/keywords.h"

namespace conclave::config {
namespace {

using nlohmann::json;

json SchemaOfShape(Shape shape, Draft draft) {
  json self = {{"$ref", "#"}};
  if (draft == kDraft2019) self = {{"$recursiveRef", "#"}};
  if (draft == kDraft2020) self = {{"$dynamicRef", "#meta"}};
  const auto either = [](const json& a, const json& b) {
    return json{{"anyOf", json::array({a, b})}};
  };
  const auto by_key = [](const json& value) {
    return json{{"type", "object"}, {"additionalProperties", value}};
  };
  const auto set_of = [](const json& item, int least) {
    return json{{"type", "array"}, {"items", item}, {"uniqueItems", true}, {"minItems", least}};
  };
  const json keys = set_of({{"type", "string"}}, draft == kDraft4 ? 1 : 0);
  const json schemas = {{"type", "array"}, {"items", self}, {"minItems", 1}};
  const json type = {
      {"enum", json::array({"array", "boolean", "integer", "null", "number", "object", "string"})}};
  const std::map<Shape, json> shapes = {
      {Shape::kAnything, json::object()},
      {Shape::kString, json{{"type", "string"}}},
      {Shape::kBoolean, json{{"type", "boolean"}}},
      {Shape::kNumber, json{{"type", "number"}}},
      {Shape::kNumberOrBoolean, json{{"type", json::array({"number", "boolean"})}}},
      {Shape::kPositive, json{{"type", "number"}, {"exclusiveMinimum", 0}}},
      {Shape::kSize, json{{"type", "integer"}, {"minimum", 0}}},
      {Shape::kArray, json{{"type", "array"}}},
      {Shape::kMap, by_key({{"type", "boolean"}})},
      {Shape::kTypes, either(type, set_of(type, 1))},
      {Shape::kKeys, keys},
      {Shape::kKeysByKey, by_key(keys)},
      {Shape::kSchema, self},
      {Shape::kSchemas, schemas},
      {Shape::kSchemaOrSchemas, either(self, schemas)},
      {Shape::kSchemasByKey, by_key(self)},
      {Shape::kKeysOrSchemasByKey, by_key(either(self, keys))},
  };
  return shapes.at(shape);
}

// Returns the definitions of the official metaschemas that other schemas refer to.
json MetaschemaDefinitions(Draft draft) {
  json definitions = {{"schemaArray", SchemaOfShape(Shape::kSchemas, draft)},
                      {"stringArray", SchemaOfShape(Shape::kKeys, draft)},
                      {"simpleTypes", SchemaOfShape(Shape::kTypes, draft)["anyOf"][0]}};
  const std::string size = draft == kDraft4 ? "positiveInteger" : "nonNegativeInteger";
  definitions[size] = SchemaOfShape(Shape::kSize, draft);
  definitions[size + "Default0"] = SchemaOfShape(Shape::kSize, draft);
  return definitions;
}

// An empty `vocabulary` stands for all of them.
json MakeMetaschema(Draft draft, std::string_view vocabulary) {
  json properties = json::object();
  for (const KeywordRule& rule : KeywordRules()) {
    if ((rule.drafts & draft) == 0) continue;
    if (!vocabulary.empty() && vocabulary != VocabularyOf(rule, draft)) continue;
    properties[std::string(rule.name)] = SchemaOfShape(rule.shape, draft);
  }
  json schema = {{"type", json::array({"object", "boolean"})}};
  if (draft == kDraft4) {
    schema["type"] = "object";
    for (const char* name : {"additionalItems", "additionalProperties"}) {
      properties[name] = {{"anyOf", json::array({json{{"type", "boolean"}}, properties[name]})}};
    }
    properties["enum"].update({{"minItems", 1}, {"uniqueItems", true}});
    schema["dependentRequired"]["exclusiveMaximum"] = json::array({"maximum"});
    schema["dependentRequired"]["exclusiveMinimum"] = json::array({"minimum"});
  }
  if (draft == kDraft2019) schema["$recursiveAnchor"] = true;
  if (draft == kDraft2020) schema["$dynamicAnchor"] = "meta";
  if ((draft == kDraft2019 || draft == kDraft2020) && properties.contains("$id")) {
    properties["$id"]["not"] = {{"type", "string"}, {"pattern", "#."}};
    for (const char* name : {"$anchor", "$dynamicAnchor"}) {
      if (!properties.contains(name)) continue;
      properties[name]["pattern"] =
          draft == kDraft2019 ? "^[a-zA-Z][\\w.:-]*$" : "^[a-zA-Z_][\\w.-]*$";
    }
  }
  schema["properties"] = std::move(properties);
  schema[(draft & kDraftsTo7) != 0 ? "definitions" : "$defs"] = MetaschemaDefinitions(draft);
  return schema;
}

using Metaschemas = std::map<std::string, json, std::less<>>;

Metaschemas MakeMetaschemas() {
  Metaschemas all;
  for (const Draft draft : {kDraft4, kDraft6, kDraft7, kDraft2019, kDraft2020, kAnyDraft}) {
    const std::string uri(UriOfDraft(draft));
    all[uri] = MakeMetaschema(draft, "");
    if (draft != kDraft2019 && draft != kDraft2020) continue;
    for (const KeywordRule& rule : KeywordRules()) {
      const std::string vocabulary(VocabularyOf(rule, draft));
      json& schema = all[uri.substr(0, uri.rfind('/')) + "/meta/" + vocabulary];
      if (schema.is_null()) schema = MakeMetaschema(draft, vocabulary);
    }
  }
  return all;
}

}  // namespace

const json* FindMetaschema(std::string_view uri) {
  if (uri.find("://json-schema.org/") == std::string_view::npos) return nullptr;
  static const auto* const all = new Metaschemas(MakeMetaschemas());
  const std::optional<Draft> draft = DraftOfUri(uri);
  const auto found = all->find(draft.has_value() ? UriOfDraft(*draft) : uri);
  return found == all->end() ? nullptr : &found->second;
}

}  // namespace conclave::config
