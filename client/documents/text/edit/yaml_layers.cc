// Applies layers to YAML: merges the texts into a tree, and copies the document's text wherever the
// tree still agrees with it.
#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/layer_editors.h"
#include "client/documents/text/edit/profile_plan.h"
#include "client/documents/text/edit/yaml_tree.h"
#include "client/documents/text/edit/yaml_writer.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/yaml_reader.h"

namespace conclave::config {
namespace {

// Copies the YAML document that `root` comes from, with the changes of the tree.
class YamlSplicer {
 public:
  YamlSplicer(const YamlValue& root, bool block_scalars)
      : root_(root),
        text_(root.ref.source->text),
        nodes_(root.ref.source->nodes),
        block_scalars_(block_scalars) {}

  // Returns nullopt if the text would be too long.
  std::optional<std::string> Write(bool keeps_layout, bool is_first) {
    const YamlPart part{.ref = root_.ref, .value = &root_};
    if (keeps_layout && StaysInPlace(part)) {
      at_ = DocumentBegin(is_first);
      Keep(part, /*in_flow=*/false);
      CopyTo(DocumentEnd());
    } else {
      writer_.Block(part, "\n");
      ends_with_copy_ = false;
    }
    if (!ends_with_copy_) out_ += '\n';
    if (writer_.overflowed()) return std::nullopt;
    return std::move(out_);
  }

 private:
  std::size_t DocumentBegin(bool is_first) const {
    if (is_first && root_.ref.index == 0) return 0;
    return text_.rfind("\n---", root_.ref.node().at) + 1;
  }

  std::size_t DocumentEnd() const {
    const YamlNode& root = root_.ref.node();
    if (root.next == nodes_.size()) return text_.size();
    const std::string_view head = text_.substr(0, text_.find("\n---", root.end));
    return std::min(head.size(), head.find("\n...", root.end)) + 1;
  }

  std::string_view Slice(std::size_t begin, std::size_t end) const {
    return begin < std::min(end, text_.size()) ? text_.substr(begin, end - begin) : "";
  }

  void CopyTo(std::size_t end) {
    if (end <= at_) return;
    out_ += Slice(at_, end);
    at_ = end;
    ends_with_copy_ = true;
  }

  std::string MarginOf(YamlRef key) const {
    return "\n" + std::string(key.node().at - LineBegin(text_, key.node().at), ' ');
  }

  // An alias stays only if its anchor is in the result and still has the same value.
  bool StaysInPlace(const YamlPart& part) const {
    if (part.hidden != nullptr || (part.value != nullptr && part.value->replaced)) return false;
    const YamlNode& node = part.ref.node();
    if (node.kind == YamlNode::Kind::kAlias) {
      const auto found = anchors_.find(nodes_[node.target].anchor);
      return !part.changed() && found != anchors_.end() && found->second == node.target;
    }
    return !part.changed() || (node.next > part.ref.index + 1 &&
                               std::ranges::any_of(part.value->members, &YamlMember::NeedsEntry));
  }

  // Copies a node. Replaces the aliases in it that cannot stay.
  void Keep(const YamlPart& part, bool in_flow) {
    const YamlNode& node = part.ref.node();
    CopyTo(node.at);
    if (!node.anchor.empty())
      anchors_[node.anchor] = part.changed() ? nodes_.size() : part.ref.index;
    const bool needs_quotes = !block_scalars_ && (node.style == '|' || node.style == '>');
    if (needs_quotes || !StaysInPlace(part)) {
      if (!node.anchor.empty()) out_ += "&" + node.anchor + " ";
      writer_.Inline(part, in_flow);
      at_ = needs_quotes ? LineEnd(text_, node.end) : node.end;
    } else if (!part.changed()) {
      for (const YamlRef child : part.ref.Children()) {
        if (node.kind == YamlNode::Kind::kMap) {
          KeepEntry(child, {.ref = child.Next()}, node.style != '\0');
        } else {
          Keep({.ref = child}, node.style != '\0');
        }
      }
    } else if (node.style == '\0') {
      ChangeBlockMap(*part.value);
    } else {
      ChangeFlowMap(*part.value);
    }
    CopyTo(node.end);
  }

  // Copies a key, and copies or replaces its value.
  void KeepEntry(YamlRef key, const YamlPart& part, bool in_flow) {
    Keep({.ref = key}, in_flow);
    if (StaysInPlace(part)) return Keep(part, in_flow);
    const YamlNode& old = key.Next().node();
    const std::size_t colon = std::min(text_.find_first_not_of(" \t", at_), text_.size());
    CopyTo(colon);
    out_ += ':';
    if (in_flow) {
      out_ += ' ';
      writer_.Inline(part, in_flow);
      at_ = old.end;
      return;
    }
    // The comment on the key's line stays there.
    const std::size_t line_end = LineEnd(text_, colon);
    const std::string_view rest = Slice(old.end <= line_end ? old.end : colon + 1, line_end);
    const std::size_t hash = rest.find_first_not_of(" \t");
    const std::size_t begin = out_.size();
    writer_.AfterKey(part, MarginOf(key));
    if (hash != std::string_view::npos && rest[hash] == '#') {
      out_.insert(std::min(out_.find('\n', begin), out_.size()),
                  std::string(hash == 0 ? " " : "").append(rest));
    }
    at_ = LineEnd(text_, old.end);
    ends_with_copy_ = false;
  }

  void ChangeBlockMap(const YamlValue& map) {
    const YamlRef first_key{map.ref.source, map.ref.index + 1};
    const std::string margin = MarginOf(first_key);
    CopyTo(first_key.node().at);
    std::string above;  // comments and empty lines that precede the next entry
    bool first = true;
    for (const std::unique_ptr<YamlMember>& member : map.members) {
      const bool is_written = member->origin == YamlMember::Origin::kWritten;
      if (is_written && member->previous != 0) {
        above += Slice(LineEnd(text_, nodes_[member->previous].end),
                       LineBegin(text_, member->key.node().at) - 1);
      }
      if (!member->NeedsEntry()) continue;
      above += margin;
      if (std::exchange(first, false)) above.erase(0, above.find_first_not_of(" \n"));
      out_ += std::exchange(above, "");
      if (is_written) {
        at_ = member->key.node().at;
        KeepEntry(member->key, PartOf(map, *member), /*in_flow=*/false);
        CopyTo(LineEnd(text_, member->key.Next().node().end));
      } else {
        writer_.Inline({.ref = member->key}, /*in_flow=*/false);
        out_ += ':';
        writer_.AfterKey(PartOf(map, *member), margin);
        ends_with_copy_ = false;
      }
    }
    out_ += above;
    at_ = LineEnd(text_, map.ref.node().end);
  }

  void ChangeFlowMap(const YamlValue& map) {
    CopyTo(nodes_[map.ref.index + 1].at);
    bool first = true;
    for (const std::unique_ptr<YamlMember>& member : map.members) {
      if (!member->NeedsEntry()) continue;
      const bool is_written = member->origin == YamlMember::Origin::kWritten;
      if (!std::exchange(first, false)) {
        out_ += is_written && member->previous != 0
                    ? Slice(nodes_[member->previous].end, member->key.node().at)
                    : ", ";
      }
      if (is_written) {
        at_ = member->key.node().at;
        KeepEntry(member->key, PartOf(map, *member), /*in_flow=*/true);
      } else {
        writer_.Inline({.ref = member->key}, /*in_flow=*/true);
        out_ += ": ";
        writer_.Inline(PartOf(map, *member), /*in_flow=*/true);
      }
    }
    at_ = map.ref.Children().back().Next().node().end;
  }

  const YamlValue& root_;
  const std::string_view text_;
  const std::vector<YamlNode>& nodes_;
  const bool block_scalars_;
  std::string out_;
  YamlWriter writer_{out_, block_scalars_};
  std::size_t at_ = 0;  // the text before this offset has been copied or replaced
  bool ends_with_copy_ = false;
  std::map<std::string_view, std::size_t> anchors_;  // the node that each name means in the result
};

// Removes the keys that `before` has and `after` lacks.
void RemoveMissingKeys(YamlValue& map, const nlohmann::json& before, const nlohmann::json& after) {
  if (before == after) return;
  OpenMap(map);
  map.changed = true;
  for (auto member = before.begin(); member != before.end(); ++member) {
    if (const auto kept = after.find(member.key()); kept == after.end()) {
      RemoveMember(map, member.key());
    } else {
      RemoveMissingKeys(map.index.at(member.key())->value, *member, *kept);
    }
  }
}

// A document of the result, and the value that its text must have.
struct YamlOutput {
  YamlValue root = {};
  nlohmann::json value = {};
};

// Merges the texts as the reader merges their values.
class YamlMerger {
 public:
  explicit YamlMerger(const LayerStack& stack) : stack_(stack) {}

  // Returns the merged document, and then the kept ones. Returns none if libyaml cannot read a
  // text, which is possible without a recorded format.
  std::vector<YamlOutput> Merge(std::vector<std::string>& warnings) {
    for (std::size_t text = 0; text < stack_.texts.size(); ++text) {
      if (!AddDocuments(text, stack_.texts[text])) return {};
    }
    std::vector<PlannedDocument> plan = documents_;
    if (stack_.has_profiles) warnings = PlanProfiles(plan, stack_.profiles);
    std::vector<YamlOutput> outputs(1);
    outputs[0].value = stack_.has_profiles ? MergedValueOf(plan) : stack_.value;
    std::vector<std::optional<YamlValue>> texts(stack_.texts.size());
    for (std::size_t i = 0; i < plan.size(); ++i) {
      if (plan[i].use == PlannedDocument::Use::kDrop) continue;
      YamlValue value{.ref = roots_[i], .rank = i};
      RemoveMissingKeys(value, documents_[i].value, plan[i].value);
      std::optional<YamlValue>& merged = texts[plan[i].text];
      if (plan[i].use == PlannedDocument::Use::kKeep) {
        outputs.push_back({std::move(value), std::move(plan[i].value)});
      } else if (merged.has_value()) {
        MergeYaml(*merged, std::move(value), YamlNulls::kKeep);
      } else {
        merged = std::move(value);
      }
    }
    const YamlRef empty{Parse("{}\n"), 0};
    outputs[0].root = std::move(texts[0]).value_or(YamlValue{.ref = empty});
    for (std::size_t i = 1; i < texts.size(); ++i) {
      MergeYaml(outputs[0].root, std::move(texts[i]).value_or(YamlValue{.ref = empty}),
                YamlNulls::kRemove);
    }
    return outputs;
  }

 private:
  const YamlSource* Parse(const std::string& text) {
    absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlStream(text);
    if (nodes.ok()) return &sources_.emplace_back(YamlSource{text, *std::move(nodes)});
    // libyaml does not know all escapes of JSON.
    if (!ReadJson(text).ok()) return nullptr;
    const std::string plain = nlohmann::ordered_json::parse(text).dump(2) + "\n";
    return plain == text ? nullptr : Parse(plain);
  }

  // Adds the documents of one text that are not empty. Returns false if it cannot be read.
  bool AddDocuments(std::size_t number, const std::string& text) {
    const YamlSource* const source = Parse(text);
    if (source == nullptr || source->nodes.empty()) return false;
    absl::StatusOr<std::vector<Document>> documents = YamlDocuments(source->text, source->nodes);
    if (!documents.ok()) return false;
    const std::size_t before = roots_.size();
    YamlRef next{source, 0};
    for (Document& document : *documents) {
      const YamlRef root = std::exchange(next, next.Next());
      if (root.node().omitted) continue;
      roots_.push_back(root);
      documents_.push_back({.text = number, .value = std::move(document.value)});
    }
    return roots_.size() > before || AddDocuments(number, "null\n");
  }

  const LayerStack& stack_;
  std::deque<YamlSource> sources_;
  std::vector<PlannedDocument> documents_;
  std::vector<YamlRef> roots_;  // one for each document
};

bool YamlHasValue(const std::string& text, const nlohmann::json& value) {
  const absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlStream(text);
  if (!nodes.ok()) return false;
  const absl::StatusOr<std::vector<Document>> documents = YamlDocuments(text, *nodes);
  return documents.ok() && documents->size() == 1 && documents->front().value == value;
}

// Appends a verified document to the result. Returns false if no text has its value.
bool AppendYaml(const YamlOutput& output, bool is_last, LayeredText& result) {
  const bool is_first = result.text.empty();
  // A block scalar can absorb the lines that come to follow it, so the second attempt has none.
  // The third is for rare syntax, such as `? key`.
  for (int attempt = 1; attempt <= 3; ++attempt) {
    const bool keeps_layout = attempt < 3;
    std::optional<std::string> text =
        YamlSplicer(output.root, attempt == 1).Write(keeps_layout, is_first);
    if (!text.has_value() || result.text.size() > kLayeredTextMax) break;
    if (!is_first && !text->starts_with("---\n") && !text->starts_with("--- ")) {
      text->insert(0, "---\n");
    }
    if (!is_last && !text->ends_with('\n')) *text += '\n';
    if (!YamlHasValue(*text, output.value)) continue;
    if (!keeps_layout) {
      result.warnings.emplace_back(
          "the layers cannot be applied to the document's layout, so the file has the same "
          "values and order, but no comments");
    }
    result.text += *text;
    return true;
  }
  return false;
}

}  // namespace

LayeredText LayerYaml(const LayerStack& stack) {
  YamlMerger merger(stack);
  LayeredText result;
  std::vector<YamlOutput> outputs = merger.Merge(result.warnings);
  if (!outputs.empty()) {
    for (std::string& warning : ResolveDottedKeys(outputs[0].root, outputs[0].value)) {
      result.warnings.push_back(std::move(warning));
    }
  }
  for (const YamlOutput& output : outputs) {
    const bool is_last = &output == &outputs.back();
    if (!AppendYaml(output, is_last, result)) break;
    if (is_last) return result;
  }
  return {.text = JsonForYamlReaders(stack.value),
          .warnings = {"the layers cannot be applied to the document's text, so the file is JSON "
                       "with sorted keys, no profile documents, and the types of YAML 1.2, in "
                       "which `no` is a string"}};
}

}  // namespace conclave::config
