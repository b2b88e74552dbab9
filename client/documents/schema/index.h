// Finds the identifiers ($id) and anchors of schema documents, and resolves references to them.
// The documents must stay in place while the index is used. One thread.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/documents/schema/keywords.h"
#include "client/documents/schema/path.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// How deeply schemas may be nested in each other.
inline constexpr int kSchemasMax = 64;

struct SchemaResource;

// A schema or subschema.
struct SchemaPlace {
  const nlohmann::json* schema = nullptr;
  const SchemaResource* resource = nullptr;  // the innermost one
  const Path* path = nullptr;                // within its document
};

// A document, or a subschema with a URI of its own.
struct SchemaResource {
  std::string uri = {};
  Draft draft = kAnyDraft;
  const std::string* dialect = nullptr;  // its $schema, if that is not a draft
  const nlohmann::json* document = nullptr;
  SchemaPlace root = {};
  std::map<std::string_view, SchemaPlace> anchors = {};
  // Those of $dynamicAnchor. "$recursiveAnchor": true has the empty name.
  std::map<std::string_view, SchemaPlace> dynamic_anchors = {};
};

// Returns the value of a keyword if it is a string, or null.
const std::string* TextOfKeyword(const nlohmann::json& schema, std::string_view keyword);
// Returns the draft that the schema's own $schema selects, or `inherited` if it has none.
Draft DraftOfSchema(const nlohmann::json& schema, Draft inherited);
// Returns "id" or "$id".
const char* IdKeyword(Draft draft);
// Returns true if the schema has a $ref that replaces its other keywords.
bool IsOnlyReference(const SchemaPlace& place);

class SchemaIndex {
 public:
  // Adds a document that was found at `uri`, and returns its root. `draft` applies if it has no
  // $schema. Of two schemas with one URI the first counts. InvalidArgument: a URI is too long.
  absl::StatusOr<SchemaPlace> Add(const nlohmann::json& document, const std::string& uri,
                                  Draft draft);
  // Makes a resource known by one more URI.
  void Alias(const std::string& uri, const SchemaResource* resource);
  // Returns null if there is no such resource. The drafts' metaschemas are always there.
  const SchemaResource* Find(const std::string& uri);
  // Returns the target of a reference. NotFound: its document is unknown. InvalidArgument: the
  // document has no such part. Messages are to follow the name of the keyword.
  absl::StatusOr<SchemaPlace> Resolve(const SchemaResource& from, std::string_view reference);

  // Return the place of a member or an item of `parent`. The key must stay in place.
  SchemaPlace Below(const SchemaPlace& parent, const std::string& key, const nlohmann::json& value);
  SchemaPlace Below(const SchemaPlace& parent, std::size_t index);

  enum class Which { kAll, kApplied };  // kApplied leaves out definitions and ignored keywords
  // Returns the direct subschemas.
  std::vector<SchemaPlace> Subschemas(const SchemaPlace& place, Which which);

 private:
  SchemaPlace PlaceOf(const SchemaPlace& parent, const nlohmann::json& value, const Path& path);
  SchemaResource* AddResource(const SchemaPlace& place, std::string uri);
  absl::Status Visit(SchemaPlace place, SchemaResource* resource, int nesting);

  std::deque<SchemaResource> resources_;
  std::deque<Path> paths_;
  std::map<std::string, const SchemaResource*, std::less<>> by_uri_;
  std::unordered_map<const nlohmann::json*, const SchemaResource*> by_root_;
};

// ---- metaschema.cc ----
// The schemas that the drafts' own URIs stand for in a $ref: "the value must be a schema". They are
// generated from the table of keywords. Any thread.

// Returns the metaschema of a draft or of one of its vocabularies, or null for any other URI. The
// result lives as long as the process, and is to be read as kAnyDraft.
const nlohmann::json* FindMetaschema(std::string_view uri);

}  // namespace conclave::config
