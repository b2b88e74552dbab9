// Edits YAML at the positions that libyaml reports.
#include <algorithm>
#include <array>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/profiles.h"
#include "client/documents/text/yaml_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

// Quotes every string that a parser of YAML 1.1 or 1.2 could take for something else.
std::string YamlString(std::string_view text) {
  constexpr std::array<std::string_view, 9> kWords = {"y",   "n",    "yes",   "no",  "on",
                                                      "off", "true", "false", "null"};
  const auto is_safe = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view(" _./@:-").find(c) != std::string_view::npos;
  };
  const bool plain =
      !text.empty() &&
      (absl::ascii_isalpha(static_cast<unsigned char>(text[0])) || text[0] == '/') &&
      std::ranges::all_of(text, is_safe) && !text.ends_with(' ') && !text.ends_with(':') &&
      text.find(": ") == std::string_view::npos &&
      std::ranges::find(kWords, absl::AsciiStrToLower(std::string(text))) == kWords.end();
  return plain ? std::string(text) : DoubleQuoted(text);
}

std::string YamlKey(std::string_view key) { return YamlString(key) + ": "; }

std::string FlowYaml(const nlohmann::json& value) { return OneLine(value, YamlKey, YamlString); }

// Returns the value in block style. `margin` is a line break and the indentation of its items.
std::string BlockYaml(const nlohmann::json& value, const std::string& margin) {
  if (!value.is_structured() || value.empty()) return FlowYaml(value);
  const std::string inner = margin + "  ";
  std::string text;
  for (auto item = value.begin(); item != value.end(); ++item) {
    if (!text.empty()) text += margin;
    text += value.is_array() ? "-" : YamlString(item.key()) + ":";
    text += value.is_object() && item->is_structured() && !item->empty() ? inner : " ";
    text += BlockYaml(*item, inner);
  }
  return text;
}

class YamlEditor {
 public:
  YamlEditor(std::string_view text, const std::vector<YamlNode>& nodes, const ValueEdit& edit)
      : text_(text), nodes_(nodes), edit_(edit) {}

  // The last node on the path that is written out, and not reached through an alias or merge key.
  struct Place {
    std::size_t node = 0;
    std::size_t steps = 0;
  };

  Place Follow(std::size_t root) const {
    Place place{.node = root};
    for (; place.steps < edit_.path.size(); ++place.steps) {
      const std::size_t child = Child(place.node, edit_.path[place.steps]);
      if (child == 0) break;
      place.node = child;
    }
    return place;
  }

  std::string Apply(const Place& place) const {
    const YamlNode& node = nodes_[place.node];
    const nlohmann::json& whole = edit_.At(place.steps);
    if (place.steps == edit_.path.size() || node.kind == YamlNode::Kind::kScalar)
      return Replace(node, whole);
    const std::string& step = edit_.path[place.steps];
    const nlohmann::json& part = edit_.At(place.steps + 1);
    if (node.kind != YamlNode::Kind::kAlias) return Insert(place.node, step, part);
    if (whole.is_array()) return Replace(node, whole);
    // The other keys keep following the anchor.
    return Spliced(text_, node.at, node.end,
                   fmt::format("{{<<: {}, {}{}}}", text_.substr(node.at, node.end - node.at),
                               YamlKey(step), FlowYaml(part)));
  }

 private:
  // Returns 0 if the node has no such item.
  std::size_t Child(std::size_t parent, const std::string& step) const {
    std::size_t index = 0;
    for (std::size_t at = parent + 1; at < nodes_[parent].next; at = nodes_[at].next) {
      if (nodes_[parent].kind == YamlNode::Kind::kList) {
        if (std::to_string(index++) == step) return at;
        continue;
      }
      const YamlNode& key =
          nodes_[nodes_[at].kind == YamlNode::Kind::kAlias ? nodes_[at].target : at];
      at = nodes_[at].next;
      if (key.value == step && !(key.plain && step == "<<")) return at;
    }
    return 0;
  }

  std::string MarginAt(std::size_t at) const {
    return "\n" + std::string(at - LineBegin(text_, at), ' ');
  }

  std::string Insert(std::size_t parent, const std::string& key,
                     const nlohmann::json& value) const {
    const YamlNode& node = nodes_[parent];
    const bool is_map = node.kind == YamlNode::Kind::kMap;
    if (node.style == '\0') {
      nlohmann::json addition;
      (is_map ? addition[key] : addition.emplace_back()) = value;
      const std::string margin = MarginAt(node.content);
      const std::size_t end = LineEnd(text_, node.end);
      return Spliced(text_, end, end, margin + BlockYaml(addition, margin));
    }
    Brackets brackets{.open = node.content};
    for (std::size_t at = parent + 1; at < node.next; at = nodes_[at].next) {
      brackets.last_begin = nodes_[at].at;
      if (is_map) at = nodes_[at].next;
      brackets.last_end = nodes_[at].end;
    }
    return WithItem(text_, brackets, (is_map ? YamlKey(key) : "") + FlowYaml(value));
  }

  std::string Replace(const YamlNode& node, const nlohmann::json& value) const {
    const bool is_list = node.kind == YamlNode::Kind::kList;
    if (node.style == '\0' && (is_list || node.kind == YamlNode::Kind::kMap)) {
      if (!value.empty() && (is_list ? value.is_array() : value.is_object())) {
        return Spliced(text_, node.content, node.end, BlockYaml(value, MarginAt(node.content)));
      }
      // The value moves up to its key, unless a comment is in the way.
      const std::size_t before = text_.substr(0, node.content).find_last_not_of(" \n") + 1;
      const std::size_t line = LineBegin(text_, before);
      if (before > 0 && text_.substr(line, before - line).find('#') == std::string_view::npos) {
        return Spliced(text_, before, node.end, " " + FlowYaml(value));
      }
      return Spliced(text_, node.content, node.end, (is_list ? "  " : "") + FlowYaml(value));
    }
    std::string written = node.at == node.end && node.at > 0 ? " " : "";
    if (!node.anchor.empty()) written += "&" + node.anchor + " ";
    return Spliced(text_, node.at, node.end, written + InStyleOf(node, value));
  }

  std::string InStyleOf(const YamlNode& node, const nlohmann::json& value) const {
    if (node.style == '|' || node.style == '>') return InPlaceOfBlockScalar(node, value);
    if (!value.is_string()) return FlowYaml(value);
    const auto& string = value.get_ref<const std::string&>();
    if (node.style == '\'' && NeedsNoEscapes(string, "\"\\")) {
      return "'" + absl::StrReplaceAll(string, {{"'", "''"}}) + "'";
    }
    return node.style == '"' ? DoubleQuoted(string) : YamlString(string);
  }

  std::string InPlaceOfBlockScalar(const YamlNode& node, const nlohmann::json& value) const {
    const std::size_t header_end = std::min(LineEnd(text_, node.at), node.end);
    const std::string_view header = text_.substr(node.at, header_end - node.at);
    const std::string comment(header.substr(std::min(header.find(" #"), header.size())));
    const std::size_t first = text_.find_first_not_of(" \n", header_end);
    std::string lines = value.is_string() ? value.get<std::string>() : "";
    const bool ends_line = lines.ends_with('\n');
    if (ends_line) lines.pop_back();
    const bool fits = first < node.end && !lines.empty() && !lines.starts_with(' ') &&
                      !lines.starts_with('\n') && !lines.ends_with('\n') &&
                      NeedsNoEscapes(lines, "\"\\\n") && node.end < text_.size();
    if (!fits) return FlowYaml(value) + comment;
    const std::string margin = MarginAt(first);
    return (ends_line ? "|" : "|-") + comment + margin +
           absl::StrReplaceAll(lines, {{"\n", margin}});
  }

  const std::string_view text_;
  const std::vector<YamlNode>& nodes_;
  const ValueEdit& edit_;
};

}  // namespace

absl::StatusOr<std::string> EditYaml(std::string_view text, const ValueEdit& edit) {
  if (ReadJson(text).ok()) return EditJson(text, edit);
  const absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlStream(text);
  if (!nodes.ok()) return absl::FailedPreconditionError(nodes.status().message());
  if (nodes->empty()) return BlockYaml(edit.after, "\n") + "\n";
  const absl::StatusOr<std::vector<Document>> documents = YamlDocuments(text, *nodes);
  if (!documents.ok()) return absl::FailedPreconditionError(documents.status().message());
  // Of the documents that apply to everyone, take the last one that has most of the path.
  const YamlEditor editor(text, *nodes, edit);
  std::optional<YamlEditor::Place> best;
  std::size_t root = 0;
  for (const Document& document : *documents) {
    const YamlEditor::Place place = editor.Follow(root);
    const bool counts =
        !IsConditional(document.value) && (documents->size() == 1 || !document.value.is_null());
    if (counts && (!best.has_value() || place.steps >= best->steps)) best = place;
    root = (*nodes)[root].next;
  }
  if (!best.has_value())
    return absl::FailedPreconditionError("every document belongs to a profile");
  return editor.Apply(*best);
}

}  // namespace conclave::config
