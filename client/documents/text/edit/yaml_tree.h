// A YAML value that is merged from several texts. Its parts refer to the nodes that they come from,
// so that a writer can keep their spelling. The texts must outlive it. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/text/yaml_events.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

struct YamlSource {
  std::string text = {};
  std::vector<YamlNode> nodes = {};
};

// A node of a text.
struct YamlRef {
  const YamlSource* source = nullptr;
  std::size_t index = 0;

  const YamlNode& node() const { return source->nodes[index]; }
  // Returns the node itself, or the one that it stands for if it is an alias.
  YamlRef Resolved() const;
  // Returns the node that follows this one and its content. For a key, that is its value.
  YamlRef Next() const { return {source, node().next}; }
  // Returns the items of a list, or the keys of a map.
  std::vector<YamlRef> Children() const;
  // Returns the text of a key.
  std::string_view Name() const { return Resolved().node().value; }
  bool IsMergeKey() const { return Resolved().node().plain && Name() == "<<"; }
};

struct YamlMember;

struct YamlValue {
  YamlRef ref = {};
  std::size_t rank = 0;   // of its YAML document; later documents and layers have higher ranks
  bool replaced = false;  // it has taken the place of another value
  bool changed = false;   // it is a map whose members differ from those of `ref`

  // OpenMap fills these.
  bool opened = false;
  std::vector<std::unique_ptr<YamlMember>> members = {};
  std::map<std::string_view, YamlMember*> index = {};  // without "<<" and removed members
  std::set<std::string_view> hidden = {};              // removed keys that "<<" would bring back

  bool is_map() const { return ref.Resolved().node().kind == YamlNode::Kind::kMap; }
};

struct YamlMember {
  enum class Origin {
    kWritten,    // in the text of its map
    kInherited,  // through "<<"
    kAdded,      // by a later document or layer
  };

  YamlRef key = {};
  YamlValue value = {};
  Origin origin = Origin::kWritten;
  std::size_t previous = 0;  // the node of the value that is written before it; 0 for the first
  bool inherits = false;     // "<<" has this key, too
  bool removed = false;

  // Returns true if the text of its map needs an entry for it.
  bool NeedsEntry() const {
    return !removed && (origin != Origin::kInherited || value.changed || value.replaced);
  }
};

// Lists the members of a map, unless that has been done. Inherited members follow "<<".
void OpenMap(YamlValue& map);

// Removes a key from an opened map, if it is there.
void RemoveMember(YamlValue& map, std::string_view key);

// Merges maps key by key, and replaces other values. A null is a value in a later document of the
// same text, and removes its key in a layer.
enum class YamlNulls { kKeep, kRemove };
void MergeYaml(YamlValue& target, YamlValue later, YamlNulls nulls);

// Spring reads `a.b: 1` and `a: {b: 2}` as one property, and takes the last. Reorders such keys so
// that the one of the highest rank is last. Where order is not enough, removes the others from
// `root` and from `value`, which is the same value as JSON. Returns warnings.
std::vector<std::string> ResolveDottedKeys(YamlValue& root, nlohmann::json& value);

}  // namespace conclave::config
