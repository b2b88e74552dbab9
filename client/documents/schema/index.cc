#include "client/documents/schema/index.h"

#include <charconv>
#include <utility>

#include "client/documents/schema/uri.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// Each relative $id copies its base URI, so long ones would multiply the size of a schema.
constexpr std::size_t kUriMax = 1024;

// Returns the key that a token of a pointer in a URI's fragment stands for.
std::string KeyOfFragment(std::string_view token) {
  const std::string key = PercentDecoded(token);
  std::string plain;
  for (std::size_t at = 0; at < key.size(); ++at) {
    const bool escape = key[at] == '~' && at + 1 < key.size();
    plain += escape ? (key[++at] == '1' ? '/' : '~') : key[at];
  }
  return plain;
}

void AddAnchors(const SchemaPlace& place, SchemaResource& resource) {
  const json& schema = *place.schema;
  const auto has = [&resource](std::string_view name) {
    return FindKeyword(name, resource.draft) != nullptr;
  };
  if (const std::string* name = TextOfKeyword(schema, "$anchor"); name && has("$anchor")) {
    resource.anchors.emplace(*name, place);
  }
  if (const std::string* name = TextOfKeyword(schema, "$dynamicAnchor");
      name != nullptr && !name->empty() && has("$dynamicAnchor")) {
    resource.anchors.emplace(*name, place);
    resource.dynamic_anchors.emplace(*name, place);
  }
  if (&schema != resource.root.schema || !has("$recursiveAnchor")) return;
  const auto recursive = schema.find("$recursiveAnchor");
  if (recursive != schema.end() && *recursive == true) resource.dynamic_anchors.emplace("", place);
}

}  // namespace

const std::string* TextOfKeyword(const json& schema, std::string_view keyword) {
  const auto found = schema.find(keyword);
  return found == schema.end() ? nullptr : found->get_ptr<const std::string*>();
}

Draft DraftOfSchema(const json& schema, Draft inherited) {
  const std::string* const uri = TextOfKeyword(schema, "$schema");
  return uri == nullptr ? inherited : DraftOfUri(*uri).value_or(kAnyDraft);
}

const char* IdKeyword(Draft draft) { return draft == kDraft4 ? "id" : "$id"; }

bool IsOnlyReference(const SchemaPlace& place) {
  return (place.resource->draft & kDraftsTo7) != 0 && place.schema->contains("$ref");
}

absl::StatusOr<SchemaPlace> SchemaIndex::Add(const json& document, const std::string& uri,
                                             Draft draft) {
  const SchemaResource outside = {.draft = draft, .document = &document};
  const std::string* const id = TextOfKeyword(document, IdKeyword(DraftOfSchema(document, draft)));
  SchemaResource* const resource = AddResource({.schema = &document, .resource = &outside},
                                               id == nullptr ? uri : ResolveUri(uri, *id));
  Alias(uri, resource);
  if (absl::Status status = Visit(resource->root, resource, 0); !status.ok()) return status;
  return resource->root;
}

void SchemaIndex::Alias(const std::string& uri, const SchemaResource* resource) {
  by_uri_.emplace(uri, resource);
}

SchemaResource* SchemaIndex::AddResource(const SchemaPlace& place, std::string uri) {
  const SchemaResource& around = *place.resource;
  SchemaResource& resource = resources_.emplace_back();
  resource.uri = std::move(uri);
  resource.draft = DraftOfSchema(*place.schema, around.draft);
  resource.dialect = around.dialect;
  if (const std::string* const dialect = TextOfKeyword(*place.schema, "$schema")) {
    resource.dialect = DraftOfUri(*dialect).has_value() ? nullptr : dialect;
  }
  resource.document = around.document;
  resource.root = {.schema = place.schema, .resource = &resource, .path = place.path};
  by_root_.emplace(place.schema, &resource);
  Alias(resource.uri, &resource);
  return &resource;
}

absl::Status SchemaIndex::Visit(SchemaPlace place, SchemaResource* resource, int nesting) {
  const json& schema = *place.schema;
  if (!schema.is_object() || nesting > kSchemasMax) return absl::OkStatus();
  const std::string* id = TextOfKeyword(schema, IdKeyword(DraftOfSchema(schema, resource->draft)));
  // An embedded document, which has $schema, keeps its URI even next to a $ref.
  if (nesting > 0 && IsOnlyReference(place) && !schema.contains("$schema")) id = nullptr;
  if (nesting > 0 && id != nullptr && !WithoutFragment(*id).empty()) {
    std::string uri = ResolveUri(resource->uri, *id);
    if (uri != resource->uri) resource = AddResource(place, std::move(uri));
    place.resource = resource;
  }
  if (resource->uri.size() > kUriMax) {
    return SchemaErrorAt(place.path, fmt::format("has a URI of more than {} bytes", kUriMax));
  }
  if (id != nullptr && !FragmentOf(*id).empty()) resource->anchors.emplace(FragmentOf(*id), place);
  AddAnchors(place, *resource);
  for (SchemaPlace part : Subschemas(place, Which::kAll)) {
    part.resource = resource;
    if (absl::Status status = Visit(part, resource, nesting + 1); !status.ok()) return status;
  }
  return absl::OkStatus();
}

const SchemaResource* SchemaIndex::Find(const std::string& uri) {
  if (const auto found = by_uri_.find(uri); found != by_uri_.end()) return found->second;
  const json* const metaschema = FindMetaschema(uri);
  if (metaschema == nullptr) return nullptr;
  if (const auto known = by_root_.find(metaschema); known != by_root_.end()) return known->second;
  const absl::StatusOr<SchemaPlace> root = Add(*metaschema, uri, kAnyDraft);
  return root.ok() ? root->resource : nullptr;
}

absl::StatusOr<SchemaPlace> SchemaIndex::Resolve(const SchemaResource& from,
                                                 std::string_view reference) {
  const SchemaResource* resource = &from;
  if (const std::string_view written = WithoutFragment(reference); !written.empty()) {
    const std::string uri = ResolveUri(from.uri, written);
    resource = Find(uri);
    if (resource == nullptr) {
      const bool remote = HasScheme(uri) && !uri.starts_with("file:");
      return absl::NotFoundError(fmt::format(
          "names a schema that was not supplied, and schemas are never fetched: save it as a file "
          "and give conclavectl --ref {}=FILE",
          Escaped((remote ? std::string_view(uri) : written).substr(0, kUriMax))));
    }
  }
  const auto missing = [reference] {
    return absl::InvalidArgumentError(
        fmt::format("names {}, which does not exist", Quoted(reference)));
  };
  std::string_view rest = FragmentOf(reference);
  if (!rest.empty() && !rest.starts_with('/')) {
    const auto anchor = resource->anchors.find(PercentDecoded(rest));
    if (anchor == resource->anchors.end()) return missing();
    return anchor->second;
  }
  SchemaPlace place = resource->root;
  while (!rest.empty()) {
    const std::string_view token = rest.substr(1, rest.find('/', 1) - 1);
    rest.remove_prefix(token.size() + 1);
    const std::string key = KeyOfFragment(token);
    if (const auto* const object = place.schema->get_ptr<const json::object_t*>()) {
      const auto member = object->find(key);
      if (member == object->end()) return missing();
      place = Below(place, member->first, member->second);
      continue;
    }
    std::size_t index = 0;
    const auto [end, error] = std::from_chars(key.data(), key.data() + key.size(), index);
    const bool is_index = error == std::errc() && end == key.data() + key.size();
    if (!place.schema->is_array() || !is_index || index >= place.schema->size()) return missing();
    place = Below(place, index);
  }
  return place;
}

SchemaPlace SchemaIndex::PlaceOf(const SchemaPlace& parent, const json& value, const Path& path) {
  const auto own = by_root_.find(&value);
  return {.schema = &value,
          .resource = own == by_root_.end() ? parent.resource : own->second,
          .path = &paths_.emplace_back(path)};
}

SchemaPlace SchemaIndex::Below(const SchemaPlace& parent, const std::string& key,
                               const json& value) {
  return PlaceOf(parent, value, {.parent = parent.path, .key = &key});
}

SchemaPlace SchemaIndex::Below(const SchemaPlace& parent, std::size_t index) {
  return PlaceOf(parent, (*parent.schema)[index], {.parent = parent.path, .index = index});
}

std::vector<SchemaPlace> SchemaIndex::Subschemas(const SchemaPlace& place, Which which) {
  std::vector<SchemaPlace> parts;
  if (!place.schema->is_object()) return parts;
  if (which == Which::kApplied && IsOnlyReference(place)) return parts;
  for (const auto& [name, value] : place.schema->get_ref<const json::object_t&>()) {
    if (!value.is_structured()) continue;
    // People use $defs with the older drafts too.
    const KeywordRule* rule =
        FindKeyword(name, name == "$defs" ? kAnyDraft : place.resource->draft);
    if (rule == nullptr || (which == Which::kApplied && !rule->validates)) continue;
    const Shape shape = rule->shape;
    if (value.is_array()) {
      if (shape != Shape::kSchemas && shape != Shape::kSchemaOrSchemas) continue;
      const SchemaPlace list = Below(place, name, value);
      for (std::size_t i = 0; i < value.size(); ++i) parts.push_back(Below(list, i));
    } else if (shape == Shape::kSchema || shape == Shape::kSchemaOrSchemas) {
      parts.push_back(Below(place, name, value));
    } else if (shape == Shape::kSchemasByKey || shape == Shape::kKeysOrSchemasByKey) {
      const SchemaPlace map = Below(place, name, value);
      for (const auto& [key, part] : value.get_ref<const json::object_t&>()) {
        if (part.is_object()) parts.push_back(Below(map, key, part));
      }
    }
  }
  return parts;
}

}  // namespace conclave::config
