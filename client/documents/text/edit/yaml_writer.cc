#include "client/documents/text/edit/yaml_writer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"

namespace conclave::config {
namespace {

// Returns true if a plain scalar is valid in its new place. No parser gives the others a type.
bool CanStayPlain(std::string_view text, bool in_flow) {
  if (text.empty() || text == "-" || text == "?" || text.ends_with(':')) return false;
  if (text.starts_with("---") || text.starts_with("...")) return false;
  if (in_flow && text.starts_with(':')) return false;
  return text.find_first_of(in_flow ? "\n,[]{}?" : "\n") == std::string_view::npos;
}

std::string SpelledScalar(const YamlNode& node, bool in_flow) {
  if (node.omitted) return "null";
  const std::string tag = node.tag.empty() ? "" : node.tag + " ";
  const bool is_plain = node.plain || (node.style == '\0' && !tag.empty());
  if (is_plain && CanStayPlain(node.value, in_flow)) return tag + node.value;
  if (node.style == '\'' && NeedsNoEscapes(node.value, "\"\\")) {
    return tag + "'" + absl::StrReplaceAll(node.value, {{"'", "''"}}) + "'";
  }
  return tag + DoubleQuoted(node.value);
}

// Returns true for a list or map that is written with one item a line.
bool HasBlockStyle(const YamlPart& part) {
  const YamlRef ref = part.ref.Resolved();
  const YamlNode& node = ref.node();
  if (node.kind == YamlNode::Kind::kScalar) return false;
  if (part.changed()) {
    const bool was_empty = node.next == ref.index + 1;
    return (node.style == '\0' || was_empty) &&
           std::ranges::any_of(part.value->members, &YamlMember::NeedsEntry);
  }
  if (node.style != '\0') return false;
  return part.hidden == nullptr || node.kind == YamlNode::Kind::kList ||
         std::ranges::any_of(ref.Children(),
                             [&](YamlRef key) { return !part.hidden->contains(key.Name()); });
}

}  // namespace

YamlPart PartOf(const YamlValue& map, const YamlMember& member) {
  const bool hides = !map.hidden.empty() && member.key.IsMergeKey();
  return {.ref = member.value.ref, .value = &member.value, .hidden = hides ? &map.hidden : nullptr};
}

std::vector<YamlWriter::Item> YamlWriter::ItemsOf(const YamlPart& part) {
  // The reader does not expand a value that another key overrides, so that one may be endless.
  overflowed_ = overflowed_ || depth_ > kLevelsMax || out_.size() > kLayeredTextMax;
  std::vector<Item> items;
  if (overflowed_) return items;
  if (part.changed()) {
    for (const std::unique_ptr<YamlMember>& member : part.value->members) {
      if (member->NeedsEntry()) items.push_back({member->key, PartOf(*part.value, *member)});
    }
    return items;
  }
  const YamlRef ref = part.ref.Resolved();
  for (const YamlRef child : ref.Children()) {
    if (ref.node().kind == YamlNode::Kind::kList) {
      items.push_back({.part = {.ref = child, .hidden = part.hidden}});
    } else if (child.IsMergeKey()) {
      items.push_back({child, {.ref = child.Next(), .hidden = part.hidden}});
    } else if (part.hidden == nullptr || !part.hidden->contains(child.Name())) {
      items.push_back({child, {.ref = child.Next()}});
    }
  }
  return items;
}

bool YamlWriter::WriteLiteral(const YamlNode& node, const std::string& margin) {
  if (!block_scalars_ || (node.style != '|' && node.style != '>') || !node.tag.empty())
    return false;
  std::string lines = node.value;
  const bool ends_line = lines.ends_with('\n');
  if (ends_line) lines.pop_back();
  const bool fits = margin.size() > 1 && !lines.empty() && lines.find_first_of(" \n") != 0 &&
                    !lines.ends_with('\n') && NeedsNoEscapes(lines, "\"\\\n") &&
                    margin.size() * lines.size() + out_.size() <= kLayeredTextMax;
  if (!fits) return false;
  out_ += (ends_line ? "|" : "|-") + margin + absl::StrReplaceAll(lines, {{"\n", margin}});
  return true;
}

void YamlWriter::Block(const YamlPart& part, const std::string& margin) {
  if (!HasBlockStyle(part)) {
    if (!WriteLiteral(part.ref.Resolved().node(), margin)) Inline(part, /*in_flow=*/false);
    return;
  }
  ++depth_;
  bool first = true;
  for (const Item& item : ItemsOf(part)) {
    if (overflowed_) break;
    if (!std::exchange(first, false)) out_ += margin;
    if (item.key.source == nullptr) {
      out_ += "- ";
      Block(item.part, margin + "  ");
    } else {
      Inline({.ref = item.key}, /*in_flow=*/false);
      out_ += ':';
      AfterKey(item.part, margin);
    }
  }
  --depth_;
}

void YamlWriter::AfterKey(const YamlPart& part, const std::string& margin) {
  const std::string inner = margin + "  ";
  out_ += HasBlockStyle(part) ? inner : " ";
  Block(part, inner);
}

void YamlWriter::Inline(const YamlPart& part, bool in_flow) {
  overflowed_ = overflowed_ || out_.size() > kLayeredTextMax;
  if (overflowed_) return;
  const YamlNode& node = part.ref.Resolved().node();
  if (node.kind == YamlNode::Kind::kScalar) {
    out_ += SpelledScalar(node, in_flow);
    return;
  }
  const bool is_map = node.kind == YamlNode::Kind::kMap;
  out_ += is_map ? '{' : '[';
  ++depth_;
  bool first = true;
  for (const Item& item : ItemsOf(part)) {
    if (!std::exchange(first, false)) out_ += ", ";
    if (is_map) {
      Inline({.ref = item.key}, /*in_flow=*/true);
      out_ += ": ";
    }
    Inline(item.part, /*in_flow=*/true);
  }
  --depth_;
  out_ += is_map ? '}' : ']';
}

}  // namespace conclave::config
