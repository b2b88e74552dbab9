// The drafts of JSON Schema and their keywords: which draft has a keyword, and what its value must
// be. The compiler, the index and the metaschemas all use this table. Pure functions, any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "nlohmann/json.hpp"

namespace conclave::config {

// Bits, so that a keyword can list its drafts.
enum Draft : unsigned {
  kDraft4 = 1,
  kDraft6 = 2,
  kDraft7 = 4,
  kDraft2019 = 8,
  kDraft2020 = 16,
  // No known $schema: draft 2020-12, and the older keywords that do not conflict with it.
  kAnyDraft = 32,
};

// In these drafts $ref replaces the keywords next to it.
inline constexpr unsigned kDraftsTo7 = kDraft4 | kDraft6 | kDraft7;

// Returns the draft that a $schema names, with either scheme and with or without "#".
std::optional<Draft> DraftOfUri(std::string_view uri);
// Returns the $schema of a draft.
std::string_view UriOfDraft(Draft draft);

// What the value of a keyword must be.
enum class Shape {
  kAnything,
  kString,
  kBoolean,
  kNumber,
  kNumberOrBoolean,
  kPositive,
  kSize,
  kArray,
  kMap,
  kTypes,
  kKeys,
  kKeysByKey,
  kSchema,
  kSchemas,
  kSchemaOrSchemas,
  kSchemasByKey,
  kKeysOrSchemasByKey,
};

struct KeywordRule {
  std::string_view name;
  Shape shape;
  unsigned drafts;
  std::string_view vocabulary;  // as in draft 2020-12
  bool validates;               // false for annotations, identifiers and definitions
};

// Returns all rules. A keyword whose shape has changed has several.
std::span<const KeywordRule> KeywordRules();
// Returns null if the draft has no such keyword.
const KeywordRule* FindKeyword(std::string_view name, Draft draft);
// Returns the last segment of the URI of the vocabulary that has the keyword.
std::string_view VocabularyOf(const KeywordRule& rule, Draft draft);

// Returns what is wrong with the value of a keyword, apart from its subschemas, or an empty string.
std::string ShapeError(const KeywordRule& rule, const nlohmann::json& value);

// Returns the bits (node.h) of a type name such as "string", or 0.
unsigned TypesOfName(const nlohmann::json& name);

}  // namespace conclave::config
