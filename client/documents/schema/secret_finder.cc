#include "client/documents/schema/secret_finder.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <utility>

#include "client/documents/text/document.h"

namespace conclave::config {
namespace {

// Shorter numbers equal a secret by chance too often.
constexpr std::size_t kCopiedDigitsMin = 4;

// Returns the text of a string or a number, and an empty string for other values.
std::string TextOfScalar(const nlohmann::json& value) {
  if (value.is_string()) return value.get<std::string>();
  return value.is_number() ? value.dump() : "";
}

}  // namespace

SecretFinder::SecretFinder(std::vector<const SchemaGraph*> graphs, bool marks_all)
    : graphs_(std::move(graphs)), marks_all_(marks_all) {}

SecretPlace SecretFinder::Root() {
  Nodes roots;
  for (const SchemaGraph* graph : graphs_) roots.push_back(&graph->nodes.front());
  return Below({.secret = marks_all_}, roots, 0);
}

SecretPlace SecretFinder::Member(const SecretPlace& object, std::string_view key) {
  SecretPlace place = PlainMember(object, key);
  std::size_t end = key.find_first_of(".[");
  if (place.named || place.secret || end == std::string_view::npos) return place;
  SecretPlace nested = PlainMember(object, key.substr(0, end));
  if (!nested.named) return place;
  while (end != std::string_view::npos && !nested.secret && nested.matters()) {
    const std::size_t begin = end + 1;
    end = key.find_first_of(".[", begin);
    const std::string_view token = key.substr(begin, std::min(end, key.size()) - begin);
    std::size_t index = 0;
    const bool is_index =
        token.ends_with(']') &&
        std::from_chars(token.data(), token.data() + token.size(), index).ptr == &token.back();
    nested = is_index ? Item(nested, index) : PlainMember(nested, token);
  }
  place.secret = nested.secret;
  place.nodes.insert(place.nodes.end(), nested.nodes.begin(), nested.nodes.end());
  return place;
}

SecretPlace SecretFinder::Item(const SecretPlace& list, std::size_t index) {
  Nodes nodes;
  for (const SchemaNode* node : list.nodes) {
    const SchemaNode* item =
        index < node->first_items.size() ? node->first_items[index] : node->items;
    nodes.insert(nodes.end(), {item != nullptr ? item : node->unevaluated_items, node->contained});
  }
  return Below(list, nodes, index);
}

SecretPlace SecretFinder::PlainMember(const SecretPlace& object, std::string_view key) {
  Nodes nodes;
  bool named = false;
  for (const SchemaNode* node : object.nodes) {
    named = named || node->members.contains(key);
    if (AddDeclared(*node, key, nodes)) continue;
    if (node->other_members != nullptr) {
      nodes.push_back(node->other_members);
    } else if (node->unevaluated_members != nullptr && !IsAlwaysEvaluated(*node, key)) {
      nodes.push_back(node->unevaluated_members);
    }
  }
  SecretPlace place = Below(object, nodes, std::hash<std::string_view>()(key));
  place.named = named;
  return place;
}

SecretPlace SecretFinder::Below(const SecretPlace& parent, const Nodes& nodes, std::uint64_t step) {
  steps_.Spend(1 + parent.nodes.size());
  SecretPlace place{.nodes = WithIncluded(nodes, /*with_branches=*/true), .id = parent.id};
  if (!parent.secret) {
    place.id = (parent.id + step + 1) * 0x9e3779b97f4a7c15U;
    place.id ^= place.id >> 32;
  }
  place.secret =
      parent.secret || steps_.spent() || std::ranges::any_of(place.nodes, &SchemaNode::write_only);
  if (steps_.spent()) place.nodes.clear();
  return place;
}

bool SecretFinder::AddDeclared(const SchemaNode& node, std::string_view key, Nodes& to) {
  const std::size_t before = to.size();
  steps_.Spend(1 + key.size() / 64);
  if (const auto member = node.members.find(key); member != node.members.end()) {
    to.push_back(member->second);
  }
  for (const auto& [pattern, member] : node.member_patterns) {
    if (!steps_.spent() && matcher_.Matches(*pattern, key, &steps_)) to.push_back(member);
  }
  return to.size() > before;
}

bool SecretFinder::IsAlwaysEvaluated(const SchemaNode& node, std::string_view key) {
  Nodes unused;
  const Nodes included = WithIncluded({&node}, /*with_branches=*/false);
  return std::ranges::any_of(included, [&](const SchemaNode* each) {
    return each->other_members != nullptr || AddDeclared(*each, key, unused);
  });
}

SecretFinder::Nodes SecretFinder::WithIncluded(Nodes nodes, bool with_branches) {
  Nodes found;
  std::unordered_set<const SchemaNode*> seen;
  while (!nodes.empty() && !steps_.spent()) {
    const SchemaNode* const node = nodes.back();
    nodes.pop_back();
    steps_.Spend(1);
    if (node == nullptr || !seen.insert(node).second) continue;
    found.push_back(node);
    if (node->reference != nullptr) nodes.push_back(node->reference);
    nodes.insert(nodes.end(), node->all_of.begin(), node->all_of.end());
    if (with_branches) AddBranches(*node, nodes);
  }
  return found;
}

void SecretFinder::AddBranches(const SchemaNode& node, Nodes& to) {
  to.insert(to.end(), node.any_of.begin(), node.any_of.end());
  to.insert(to.end(), node.one_of.begin(), node.one_of.end());
  if (node.condition != nullptr) {
    to.insert(to.end(), {node.condition, node.when_true, node.when_false});
  }
  for (const Dependency& dependency : node.dependencies) to.push_back(dependency.schema);
  for (const DynamicReference& reference : node.dynamic_references) {
    to.push_back(reference.target);
    if (!reference.anchor.has_value()) continue;
    for (const SchemaGraph* graph : graphs_) {
      steps_.Spend(graph->anchors.size());
      for (const DynamicAnchors& anchors : graph->anchors) {
        const auto found = anchors.find(*reference.anchor);
        if (found != anchors.end()) to.push_back(found->second);
      }
    }
  }
}

bool SecretParts::Hides(const nlohmann::json& part) const {
  if (parts_.contains(&part)) return true;
  const std::string text = TextOfScalar(part);
  return (part.is_string() || text.size() >= kCopiedDigitsMin) && texts_.contains(text);
}

void SecretParts::Add(SecretFinder& finder, const SecretPlace& place, const nlohmann::json& value,
                      std::size_t depth) {
  // Neither a document nor the validation of a value goes deeper.
  if (!place.matters() || value.is_null() || depth > 2 * kLevelsMax) return;
  if (place.secret) {
    parts_.insert(&value);
    std::string text = TextOfScalar(value);
    found_ = found_ || !value.is_string() || !text.empty();
    if (!text.empty()) texts_.insert(std::move(text));
  }
  if (value.is_array()) {
    for (std::size_t i = 0; i < value.size(); ++i) {
      Add(finder, finder.Item(place, i), value[i], depth + 1);
    }
  } else if (value.is_object()) {
    for (const auto& [key, member] : value.get_ref<const nlohmann::json::object_t&>()) {
      const SecretPlace below = finder.Member(place, key);
      if (place.secret && !below.named) keys_.insert(&key);
      Add(finder, below, member, depth + 1);
    }
  }
}

}  // namespace conclave::config
