// A compiled schema: a graph of nodes, one for each schema within it. The compiler makes it, the
// checker reads it. Immutable, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/documents/schema/keywords.h"
#include "client/documents/schema/pattern.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// The JSON types, as bits.
enum Type : unsigned {
  kNull = 1,
  kBoolean = 2,
  kInteger = 4,
  kNumber = 8,
  kText = 16,
  kList = 32,
  kObject = 64,
  kAnyType = 127,
};

struct SizeRange {
  std::uint64_t least = 0;
  std::uint64_t most = std::numeric_limits<std::uint64_t>::max();
};

// Values that a part may have, by their hashes.
using ValueSet = std::unordered_multimap<std::uint64_t, const nlohmann::json*>;

struct SchemaNode;

// The dynamic anchors of one schema resource, by name.
using DynamicAnchors = std::map<std::string_view, const SchemaNode*>;

// $dynamicRef or $recursiveRef.
struct DynamicReference {
  const SchemaNode* target = nullptr;
  // If set, the outermost resource in use that has this anchor provides the target instead.
  std::optional<std::string_view> anchor = {};
};

// What an object must also satisfy if it has a key.
struct Dependency {
  const std::string* key = nullptr;
  std::vector<const std::string*> required = {};
  const SchemaNode* schema = nullptr;
};

// Null and empty stand for keywords that are not there.
struct SchemaNode {
  bool accepts_nothing = false;  // the schema `false`
  bool write_only = false;
  Draft draft = kAnyDraft;
  const DynamicAnchors* anchors = nullptr;  // of its resource
  unsigned types = kAnyType;
  const nlohmann::json* allowed = nullptr;  // enum, a list
  ValueSet allowed_set = {};
  const nlohmann::json* constant = nullptr;

  const nlohmann::json* minimum = nullptr;
  const nlohmann::json* maximum = nullptr;
  const nlohmann::json* above = nullptr;
  const nlohmann::json* below = nullptr;
  const nlohmann::json* multiple_of = nullptr;

  SizeRange length = {};
  const Pattern* pattern = nullptr;
  const std::string* pattern_text = nullptr;

  SizeRange items_count = {};
  std::vector<const SchemaNode*> first_items = {};
  const SchemaNode* items = nullptr;
  bool unique_items = false;
  const SchemaNode* contained = nullptr;
  SizeRange contained_count = {.least = 1};
  const SchemaNode* unevaluated_items = nullptr;

  SizeRange members_count = {};
  std::map<std::string_view, const SchemaNode*> members = {};
  std::vector<std::pair<const Pattern*, const SchemaNode*>> member_patterns = {};
  const SchemaNode* other_members = nullptr;
  std::vector<const std::string*> required = {};
  const SchemaNode* keys = nullptr;  // propertyNames
  std::vector<Dependency> dependencies = {};
  const SchemaNode* unevaluated_members = nullptr;

  std::vector<const SchemaNode*> all_of = {};
  std::vector<const SchemaNode*> any_of = {};
  std::vector<const SchemaNode*> one_of = {};
  const SchemaNode* excluded = nullptr;  // not
  const SchemaNode* condition = nullptr;
  const SchemaNode* when_true = nullptr;
  const SchemaNode* when_false = nullptr;
  const SchemaNode* reference = nullptr;
  std::vector<DynamicReference> dynamic_references = {};
};

struct SchemaGraph {
  std::deque<SchemaNode> nodes = {};  // the first is that of the whole schema
  std::map<std::string_view, Pattern> patterns = {};
  std::deque<DynamicAnchors> anchors = {};
  bool has_secrets = false;  // a node is write_only
};

}  // namespace conclave::config
