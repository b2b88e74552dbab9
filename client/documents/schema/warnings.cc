#include "client/documents/schema/schema.h"

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "client/documents/schema/index.h"
#include "client/documents/schema/similar.h"
#include "client/documents/schema/uri.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr std::size_t kWarningsMax = 20;

// Returns an empty string if there is nothing to warn about.
std::string WarningOfKeyword(const SchemaPlace& place, const std::string& name, const json& value) {
  const Draft draft = place.resource->draft;
  if (name == "writeOnly" && !value.is_boolean()) {
    return fmt::format("writeOnly masks nothing, because it is {}; write true", Shown(value));
  }
  if (const KeywordRule* const rule = FindKeyword(name, draft)) {
    if (!rule->validates) return "";
    // Generators repeat the type next to a $ref, which does no harm.
    if (IsOnlyReference(place) && name != "$ref" && name != "type") {
      return fmt::format("{} is ignored next to $ref in this draft; put the $ref into allOf", name);
    }
    return ShapeError(*rule, value);
  }
  if (const KeywordRule* const rule = FindKeyword(name, kAnyDraft)) {
    if (!rule->validates) return "";
    return fmt::format("{} is ignored, because it is not a keyword of {}", name, UriOfDraft(draft));
  }
  std::vector<std::string_view> names = {"writeOnly"};
  for (const KeywordRule& rule : KeywordRules()) {
    if (rule.validates && (rule.drafts & draft) != 0) names.push_back(rule.name);
  }
  const std::string suggestion = name.starts_with("x-") ? "" : SuggestionFor(name, names);
  if (suggestion.empty()) return "";
  return fmt::format("the unknown keyword {} is ignored{}", Quoted(name), suggestion);
}

}  // namespace

std::vector<SchemaFault> WarningsOfSchema(const json& schema) {
  std::vector<SchemaFault> warnings;
  SchemaIndex index;
  const absl::StatusOr<SchemaPlace> root = index.Add(schema, "", kAnyDraft);
  if (!root.ok()) return warnings;
  for (std::deque<SchemaPlace> places = {*root}; !places.empty(); places.pop_front()) {
    const SchemaPlace place = places.front();
    if (!place.schema->is_object()) continue;
    const SchemaResource& resource = *place.resource;
    for (const auto& [name, value] : place.schema->get_ref<const json::object_t&>()) {
      std::string message = WarningOfKeyword(place, name, value);
      if (resource.dialect != nullptr && resource.dialect == value.get_ptr<const std::string*>() &&
          index.Find(ResolveUri(resource.uri, *resource.dialect)) == nullptr) {
        message = fmt::format("{} is not a known draft, so the schema is read as draft 2020-12",
                              Shown(value));
      }
      if (message.empty()) continue;
      const Path path = {.parent = place.path, .key = &name};
      warnings.push_back({.pointer = PointerOf(&path), .message = std::move(message)});
      if (warnings.size() == kWarningsMax) return warnings;
    }
    for (const SchemaPlace& part : index.Subschemas(place, SchemaIndex::Which::kAll)) {
      places.push_back(part);
    }
  }
  return warnings;
}

}  // namespace conclave::config
