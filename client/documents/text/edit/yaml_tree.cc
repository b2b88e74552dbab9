#include "client/documents/text/edit/yaml_tree.h"

#include <algorithm>
#include <utility>

namespace conclave::config {
namespace {

using MemberOrigin = YamlMember::Origin;

bool IsYamlNull(const YamlValue& value) {
  const YamlNode& node = value.ref.Resolved().node();
  if (node.kind != YamlNode::Kind::kScalar) return false;
  const std::string& text = node.value;
  return node.tag == "!!null" || (node.plain && (text.empty() || text == "~" || text == "null" ||
                                                 text == "Null" || text == "NULL"));
}

std::unique_ptr<YamlMember> MemberAt(const YamlValue& map, YamlRef key, MemberOrigin origin) {
  return std::make_unique<YamlMember>(
      YamlMember{.key = key, .value = {.ref = key.Next(), .rank = map.rank}, .origin = origin});
}

// Adds the members of `merged`, which is the value of "<<", that the map does not have yet. The
// reader has rejected cycles.
void InheritMembers(YamlValue& map, YamlRef merged) {
  merged = merged.Resolved();
  const std::vector<YamlRef> children = merged.Children();
  if (merged.node().kind == YamlNode::Kind::kList) {
    for (const YamlRef item : children) InheritMembers(map, item);
    return;
  }
  for (const YamlRef key : children) {
    if (key.IsMergeKey()) continue;
    YamlMember*& member = map.index[key.Name()];
    if (member == nullptr) {
      member = map.members.emplace_back(MemberAt(map, key, MemberOrigin::kInherited)).get();
    }
    member->inherits = true;
  }
  for (const YamlRef key : children) {
    if (key.IsMergeKey()) InheritMembers(map, key.Next());
  }
}

void RemoveNulls(YamlValue& value) {
  if (!value.is_map()) return;
  OpenMap(value);
  for (const std::unique_ptr<YamlMember>& member : value.members) {
    if (member->removed || member->key.IsMergeKey()) continue;
    if (IsYamlNull(member->value)) RemoveMember(value, member->key.Name());
    RemoveNulls(member->value);
    value.changed = value.changed || member->value.changed;
  }
}

}  // namespace

YamlRef YamlRef::Resolved() const {
  return node().kind == YamlNode::Kind::kAlias ? YamlRef{source, node().target} : *this;
}

std::vector<YamlRef> YamlRef::Children() const {
  std::vector<YamlRef> children;
  for (YamlRef child{source, index + 1}; child.index < node().next; child = child.Next()) {
    children.push_back(child);
    if (node().kind == YamlNode::Kind::kMap) child = child.Next();
  }
  return children;
}

void OpenMap(YamlValue& map) {
  if (std::exchange(map.opened, true)) return;
  const std::vector<YamlRef> keys = map.ref.Resolved().Children();
  std::size_t previous = 0;
  for (const YamlRef key : keys) {
    YamlMember& member = *map.members.emplace_back(MemberAt(map, key, MemberOrigin::kWritten));
    member.previous = std::exchange(previous, key.Next().index);
    if (!key.IsMergeKey()) map.index[key.Name()] = &member;
  }
  const auto merge_key = std::ranges::find_if(keys, &YamlRef::IsMergeKey);
  if (merge_key == keys.end()) return;
  InheritMembers(map, merge_key->Next());
  // Some parsers let "<<" override the keys before it, so an entry for an inherited key follows it.
  const auto first = map.members.begin();
  std::rotate(first + (merge_key - keys.begin()) + 1, first + std::ssize(keys), map.members.end());
}

void RemoveMember(YamlValue& map, std::string_view key) {
  const auto found = map.index.find(key);
  if (found == map.index.end()) return;
  found->second->removed = true;
  if (found->second->inherits) map.hidden.insert(found->first);
  map.index.erase(found);
  map.changed = true;
}

void MergeYaml(YamlValue& target, YamlValue later, YamlNulls nulls) {
  if (!target.is_map() || !later.is_map()) {
    if (nulls == YamlNulls::kRemove) RemoveNulls(later);
    target = std::move(later);
    target.replaced = true;
    return;
  }
  OpenMap(target);
  OpenMap(later);
  for (std::unique_ptr<YamlMember>& member : later.members) {
    if (member->removed || member->key.IsMergeKey()) continue;
    const std::string_view key = member->key.Name();
    if (nulls == YamlNulls::kRemove && IsYamlNull(member->value)) {
      RemoveMember(target, key);
    } else if (const auto found = target.index.find(key); found != target.index.end()) {
      YamlValue& value = found->second->value;
      MergeYaml(value, std::move(member->value), nulls);
      target.changed = target.changed || value.changed || value.replaced;
    } else {
      if (nulls == YamlNulls::kRemove) RemoveNulls(member->value);
      member->origin = MemberOrigin::kAdded;
      member->inherits = false;
      target.index[key] = target.members.emplace_back(std::move(member)).get();
      target.changed = true;
    }
  }
}

}  // namespace conclave::config
