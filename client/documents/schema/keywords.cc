#include "client/documents/schema/keywords.h"

#include <algorithm>
#include <array>
#include <utility>

#include "client/documents/schema/node.h"
#include "client/documents/schema/uri.h"
#include "client/documents/schema/values.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::array<std::pair<Draft, std::string_view>, 6> kDraftUris = {{
    {kDraft4, "http://json-schema.org/draft-04/schema#"},
    {kDraft6, "http://json-schema.org/draft-06/schema#"},
    {kDraft7, "http://json-schema.org/draft-07/schema#"},
    {kDraft2019, "https://json-schema.org/draft/2019-09/schema"},
    {kDraft2020, "https://json-schema.org/draft/2020-12/schema"},
    {kAnyDraft, "http://json-schema.org/schema#"},
}};

constexpr unsigned kSince2020 = kDraft2020 | kAnyDraft;
constexpr unsigned kSince2019 = kDraft2019 | kSince2020;
constexpr unsigned kSince7 = kDraft7 | kSince2019;
constexpr unsigned kSince6 = kDraft6 | kSince7;
constexpr unsigned kSince4 = kDraft4 | kSince6;

// Sorted by name.
constexpr auto kRules = std::to_array<KeywordRule>({
    {"$anchor", Shape::kString, kSince2019, "core", false},
    {"$comment", Shape::kString, kSince7, "core", false},
    {"$defs", Shape::kSchemasByKey, kSince2019, "core", false},
    {"$dynamicAnchor", Shape::kString, kSince2020, "core", false},
    {"$dynamicRef", Shape::kString, kSince2020, "core", true},
    {"$id", Shape::kString, kSince6, "core", false},
    {"$recursiveAnchor", Shape::kBoolean, kDraft2019 | kAnyDraft, "core", false},
    {"$recursiveRef", Shape::kString, kDraft2019 | kAnyDraft, "core", true},
    {"$ref", Shape::kString, kSince4, "core", true},
    {"$schema", Shape::kString, kSince4, "core", false},
    {"$vocabulary", Shape::kMap, kSince2019, "core", false},
    {"additionalItems", Shape::kSchema, kSince4 & ~kDraft2020, "applicator", true},
    {"additionalProperties", Shape::kSchema, kSince4, "applicator", true},
    {"allOf", Shape::kSchemas, kSince4, "applicator", true},
    {"anyOf", Shape::kSchemas, kSince4, "applicator", true},
    {"const", Shape::kAnything, kSince6, "validation", true},
    {"contains", Shape::kSchema, kSince6, "applicator", true},
    {"contentEncoding", Shape::kString, kSince7, "content", false},
    {"contentMediaType", Shape::kString, kSince7, "content", false},
    {"contentSchema", Shape::kSchema, kSince2019, "content", false},
    {"default", Shape::kAnything, kSince4, "meta-data", false},
    {"definitions", Shape::kSchemasByKey, kSince4, "core", false},
    {"dependencies", Shape::kKeysOrSchemasByKey, kDraftsTo7 | kAnyDraft, "applicator", true},
    {"dependentRequired", Shape::kKeysByKey, kSince2019, "validation", true},
    {"dependentSchemas", Shape::kSchemasByKey, kSince2019, "applicator", true},
    {"deprecated", Shape::kBoolean, kSince2019, "meta-data", false},
    {"description", Shape::kString, kSince4, "meta-data", false},
    {"else", Shape::kSchema, kSince7, "applicator", true},
    {"enum", Shape::kArray, kSince4, "validation", true},
    {"examples", Shape::kArray, kSince6, "meta-data", false},
    {"exclusiveMaximum", Shape::kBoolean, kDraft4, "validation", true},
    {"exclusiveMaximum", Shape::kNumber, kSince6 & ~kAnyDraft, "validation", true},
    {"exclusiveMaximum", Shape::kNumberOrBoolean, kAnyDraft, "validation", true},
    {"exclusiveMinimum", Shape::kBoolean, kDraft4, "validation", true},
    {"exclusiveMinimum", Shape::kNumber, kSince6 & ~kAnyDraft, "validation", true},
    {"exclusiveMinimum", Shape::kNumberOrBoolean, kAnyDraft, "validation", true},
    {"format", Shape::kString, kSince4, "format-annotation", false},
    {"id", Shape::kString, kDraft4, "core", false},
    {"if", Shape::kSchema, kSince7, "applicator", true},
    {"items", Shape::kSchema, kDraft2020, "applicator", true},
    {"items", Shape::kSchemaOrSchemas, kSince4 & ~kDraft2020, "applicator", true},
    {"maxContains", Shape::kSize, kSince2019, "validation", true},
    {"maxItems", Shape::kSize, kSince4, "validation", true},
    {"maxLength", Shape::kSize, kSince4, "validation", true},
    {"maxProperties", Shape::kSize, kSince4, "validation", true},
    {"maximum", Shape::kNumber, kSince4, "validation", true},
    {"minContains", Shape::kSize, kSince2019, "validation", true},
    {"minItems", Shape::kSize, kSince4, "validation", true},
    {"minLength", Shape::kSize, kSince4, "validation", true},
    {"minProperties", Shape::kSize, kSince4, "validation", true},
    {"minimum", Shape::kNumber, kSince4, "validation", true},
    {"multipleOf", Shape::kPositive, kSince4, "validation", true},
    {"not", Shape::kSchema, kSince4, "applicator", true},
    {"oneOf", Shape::kSchemas, kSince4, "applicator", true},
    {"pattern", Shape::kString, kSince4, "validation", true},
    {"patternProperties", Shape::kSchemasByKey, kSince4, "applicator", true},
    {"prefixItems", Shape::kSchemas, kSince2020, "applicator", true},
    {"properties", Shape::kSchemasByKey, kSince4, "applicator", true},
    {"propertyNames", Shape::kSchema, kSince6, "applicator", true},
    {"readOnly", Shape::kBoolean, kSince7, "meta-data", false},
    {"required", Shape::kKeys, kSince4, "validation", true},
    {"then", Shape::kSchema, kSince7, "applicator", true},
    {"title", Shape::kString, kSince4, "meta-data", false},
    {"type", Shape::kTypes, kSince4, "validation", true},
    {"unevaluatedItems", Shape::kSchema, kSince2019, "unevaluated", true},
    {"unevaluatedProperties", Shape::kSchema, kSince2019, "unevaluated", true},
    {"uniqueItems", Shape::kBoolean, kSince4, "validation", true},
    {"writeOnly", Shape::kBoolean, kSince7, "meta-data", false},
});
static_assert(std::ranges::is_sorted(kRules, {}, &KeywordRule::name));

std::string_view WithoutHttp(std::string_view uri) {
  const bool http = uri.starts_with("http://") || uri.starts_with("https://");
  return WithoutFragment(http ? uri.substr(uri.find(':')) : uri);
}

bool IsListOfKeys(const json& value) {
  return value.is_array() &&
         std::all_of(value.begin(), value.end(), [](const json& key) { return key.is_string(); });
}

// Returns what the value must be, or null if it is that.
const char* WantedShape(Shape shape, const json& value) {
  const auto unless = [](bool fits, const char* wanted) { return fits ? nullptr : wanted; };
  switch (shape) {
    case Shape::kString:
      return unless(value.is_string(), "a string");
    case Shape::kBoolean:
      return unless(value.is_boolean(), "true or false");
    case Shape::kNumber:
      return unless(value.is_number(), "a number");
    case Shape::kNumberOrBoolean:
      return unless(value.is_number() || value.is_boolean(), "a number");
    case Shape::kPositive:
      return value.is_number() ? unless(CompareNumbers(value, json(0)) > 0, "above 0") : "a number";
    case Shape::kSize:
      return unless(IsInteger(value) && CompareNumbers(value, json(0)) >= 0,
                    "a non-negative integer");
    case Shape::kArray:
      return unless(value.is_array(), "a list");
    case Shape::kKeys:
      return unless(IsListOfKeys(value), "a list of keys");
    case Shape::kSchemas:
      return unless(value.is_array() && !value.empty(), "a list of one schema or more");
    case Shape::kMap:
    case Shape::kKeysByKey:
    case Shape::kSchemasByKey:
    case Shape::kKeysOrSchemasByKey:
      return unless(value.is_object(), "an object");
    default:
      return nullptr;
  }
}

}  // namespace

std::optional<Draft> DraftOfUri(std::string_view uri) {
  for (const auto& [draft, known] : kDraftUris) {
    if (WithoutHttp(uri) == WithoutHttp(known)) return draft;
  }
  return std::nullopt;
}

std::string_view UriOfDraft(Draft draft) {
  return std::ranges::find(kDraftUris, draft, &std::pair<Draft, std::string_view>::first)->second;
}

std::span<const KeywordRule> KeywordRules() { return kRules; }

const KeywordRule* FindKeyword(std::string_view name, Draft draft) {
  const auto* rule = std::ranges::lower_bound(kRules, name, {}, &KeywordRule::name);
  for (; rule != kRules.end() && rule->name == name; ++rule) {
    if ((rule->drafts & draft) != 0) return rule;
  }
  return nullptr;
}

std::string_view VocabularyOf(const KeywordRule& rule, Draft draft) {
  if (draft == kDraft2019 && rule.vocabulary == "unevaluated") return "applicator";
  if (draft == kDraft2019 && rule.name == "format") return "format";
  return rule.vocabulary;
}

std::string ShapeError(const KeywordRule& rule, const json& value) {
  const auto error = [&rule](std::string_view wanted, const json& found) {
    return fmt::format("{} must be {}, but is {}", rule.name, wanted, Shown(found));
  };
  if (const char* const wanted = WantedShape(rule.shape, value)) return error(wanted, value);
  if (rule.name == "items" && rule.shape == Shape::kSchema && value.is_array()) {
    return error("one schema (prefixItems has one for each)", value);
  }
  if (rule.shape == Shape::kTypes) {
    constexpr std::string_view kNames = "array, boolean, integer, null, number, object or string";
    if (!value.is_array()) return TypesOfName(value) == 0 ? error(kNames, value) : "";
    for (const json& name : value) {
      if (TypesOfName(name) == 0) return error(kNames, name);
    }
  }
  if (rule.shape == Shape::kKeysByKey || rule.shape == Shape::kKeysOrSchemasByKey) {
    for (const auto& [key, keys] : value.get_ref<const json::object_t&>()) {
      if (IsListOfKeys(keys) || (rule.shape != Shape::kKeysByKey && !keys.is_array())) continue;
      return fmt::format("{} must have a list of keys for {}, but has {}", rule.name, Quoted(key),
                         Shown(keys));
    }
  }
  return "";
}

unsigned TypesOfName(const json& name) {
  constexpr std::array<std::pair<std::string_view, unsigned>, 7> kTypeNames = {{
      {"array", kList},
      {"boolean", kBoolean},
      {"integer", kInteger},
      {"null", kNull},
      {"number", kNumber | kInteger},
      {"object", kObject},
      {"string", kText},
  }};
  if (!name.is_string()) return 0;
  for (const auto& [known, types] : kTypeNames) {
    if (known == name.get_ref<const std::string&>()) return types;
  }
  return 0;
}

}  // namespace conclave::config
