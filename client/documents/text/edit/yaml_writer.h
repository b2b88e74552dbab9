// Writes the parts of a merged YAML value that cannot stay as they are in the document's text.
// Scalars keep their type for parsers of every YAML version. Aliases are expanded. Not thread-safe.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/text/edit/yaml_tree.h"

namespace conclave::config {

// A node to write, with the changes that layers have made to it.
struct YamlPart {
  YamlRef ref = {};
  const YamlValue* value = nullptr;                    // null: there are no changes
  const std::set<std::string_view>* hidden = nullptr;  // for the value of "<<": keys to leave out

  bool changed() const { return value != nullptr && value->changed; }
};

// Returns the value of a member of `map`.
YamlPart PartOf(const YamlValue& map, const YamlMember& member);

// A margin is a line break and the indentation of a key or a dash.
class YamlWriter {
 public:
  // Appends to `out`. Without `block_scalars`, a string of several lines gets double quotes.
  YamlWriter(std::string& out, bool block_scalars) : out_(out), block_scalars_(block_scalars) {}

  // Writes a value that begins at the current position, which is at `margin`.
  void Block(const YamlPart& part, const std::string& margin);
  // Writes the text after the colon of a key at `margin`.
  void AfterKey(const YamlPart& part, const std::string& margin);
  // Writes a value or a key on one line. `in_flow` is true within brackets.
  void Inline(const YamlPart& part, bool in_flow);

  // Returns true if the text is incomplete, because it became too long or too deep.
  bool overflowed() const { return overflowed_; }

 private:
  struct Item {
    YamlRef key = {};  // unset in a list
    YamlPart part = {};
  };

  std::vector<Item> ItemsOf(const YamlPart& part);
  bool WriteLiteral(const YamlNode& node, const std::string& margin);

  std::string& out_;
  const bool block_scalars_;
  std::size_t depth_ = 0;
  bool overflowed_ = false;
};

}  // namespace conclave::config
