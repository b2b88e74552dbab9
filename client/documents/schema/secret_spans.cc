#include "client/documents/schema/secret_spans.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "client/documents/text/document.h"
#include "client/documents/text/format.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/key_values.h"
#include "client/documents/text/toml_reader.h"
#include "client/documents/text/yaml_events.h"

namespace conclave::config {
namespace {

using Spans = std::vector<SecretSpan>;

std::size_t FirstOf(std::string_view text, std::string_view any, std::size_t from) {
  return std::min(text.find_first_of(any, from), text.size());
}

std::size_t FirstNotOf(std::string_view text, std::string_view any, std::size_t from) {
  return std::min(text.find_first_not_of(any, from), text.size());
}

// Scans valid JSON without comments.
class JsonSpans {
 public:
  JsonSpans(SecretFinder& finder, std::string_view text) : finder_(finder), text_(text) {}

  Spans Find() {
    Value(finder_.Root(), Next(0));
    return std::move(spans_);
  }

 private:
  std::size_t Next(std::size_t at) const { return FirstNotOf(text_, " \t\n,:", at); }

  // Returns the end of the value that begins at `begin`.
  std::size_t Value(const SecretPlace& place, std::size_t begin) {
    const char first = text_[begin];
    const std::size_t end = first == '{' || first == '[' ? Parts(place, begin)
                            : first == '"'               ? EndOfJsonString(text_, begin)
                                                         : FirstOf(text_, " \t\n,]}", begin);
    if (place.secret && first != 'n') spans_.push_back({begin, end, place.id});
    return end;
  }

  std::size_t Parts(const SecretPlace& place, std::size_t open) {
    std::size_t at = Next(open + 1);
    for (std::size_t index = 0; text_[at] != ']' && text_[at] != '}'; ++index) {
      if (text_[open] == '[') {
        at = Next(Value(finder_.Item(place, index), at));
        continue;
      }
      const std::size_t end = EndOfJsonString(text_, at);
      const auto key = nlohmann::json::parse(text_.substr(at, end - at)).get<std::string>();
      at = Next(Value(finder_.Member(place, key), Next(end)));
    }
    return at + 1;
  }

  SecretFinder& finder_;
  const std::string_view text_;
  Spans spans_;
};

// An alias in the place of a secret stays visible, and the value of its anchor is masked.
class YamlSpans {
 public:
  YamlSpans(SecretFinder& finder, std::string_view text, const std::vector<YamlNode>& nodes)
      : finder_(finder), text_(text), nodes_(nodes), hidden_(nodes.size()) {}

  std::optional<Spans> Find() {
    for (std::size_t root = 0; root < nodes_.size(); root = nodes_[root].next) {
      Visit(finder_.Root(), root, 0);
    }
    return failed_ ? std::nullopt : std::optional(std::move(spans_));
  }

 private:
  using Kind = YamlNode::Kind;

  std::size_t Resolved(std::size_t node) const {
    return nodes_[node].kind == Kind::kAlias ? nodes_[node].target : node;
  }

  // The parser does not expand values that a merge overrides, so their aliases need bounds here.
  bool MayVisit(std::size_t depth) {
    failed_ = failed_ || depth > 2 * kLevelsMax || ++visits_ > 2 * kTextMax;
    return !failed_;
  }

  void Visit(const SecretPlace& place, std::size_t written, std::size_t depth) {
    if (!place.matters() || !MayVisit(depth)) return;
    const std::size_t node = Resolved(written);
    if (place.secret) return Hide(node, place.id);
    const bool is_list = nodes_[node].kind == Kind::kList;
    std::size_t index = 0;
    for (std::size_t part = node + 1; part < nodes_[node].next; part = nodes_[part].next) {
      if (is_list) {
        Visit(finder_.Item(place, index++), part, depth + 1);
        continue;
      }
      const YamlNode& key = nodes_[Resolved(part)];
      part = nodes_[part].next;
      if (key.plain && key.value == "<<") {
        VisitMerged(place, Resolved(part), depth + 1);
      } else {
        Visit(finder_.Member(place, key.value), part, depth + 1);
      }
    }
  }

  void VisitMerged(const SecretPlace& place, std::size_t node, std::size_t depth) {
    if (nodes_[node].kind != Kind::kList) return Visit(place, node, depth);
    for (std::size_t map = node + 1; map < nodes_[node].next; map = nodes_[map].next) {
      Visit(place, map, depth);
    }
  }

  // Masks a node, and the anchors of all aliases within it.
  void Hide(std::size_t first, std::uint64_t id) {
    for (std::vector<std::size_t> waiting = {first}; !waiting.empty();) {
      const std::size_t node = waiting.back();
      waiting.pop_back();
      if (hidden_[node]) continue;
      AddSpan(nodes_[node], id);
      for (std::size_t part = node; part < nodes_[node].next && MayVisit(0); ++part) {
        hidden_[part] = true;
        if (nodes_[part].kind == Kind::kAlias) waiting.push_back(nodes_[part].target);
      }
    }
  }

  void AddSpan(const YamlNode& node, std::uint64_t id) {
    const bool is_null = node.value.empty() || node.value == "null" || node.value == "~";
    if (node.kind == Kind::kScalar && node.plain && is_null) return;
    failed_ = failed_ || node.end == 0;  // the parser gave no position
    std::size_t begin = node.at;
    if (text_.substr(begin).starts_with("&" + node.anchor)) {
      begin = FirstNotOf(text_, " \t\n", begin + 1 + node.anchor.size());
    }
    spans_.push_back({begin, node.end, id});
  }

  SecretFinder& finder_;
  const std::string_view text_;
  const std::vector<YamlNode>& nodes_;
  std::vector<bool> hidden_;
  Spans spans_;
  std::size_t visits_ = 0;
  bool failed_ = false;
};

// Scans valid TOML. The keys and comments within a secret table are masked too.
class TomlSpans {
 public:
  TomlSpans(SecretFinder& finder, std::string_view text) : finder_(finder), text_(text) {}

  Spans Find() {
    const SecretPlace root = finder_.Root();
    SecretPlace table = root;
    for (SkipSpace(table); at_ < text_.size(); SkipSpace(table)) {
      if (Sees('[')) {
        table = Header(root);
      } else {
        KeyAndValue(table);
      }
    }
    return std::move(spans_);
  }

 private:
  struct DottedKey {
    SecretPlace place;
    std::optional<std::size_t> hidden_from = {};  // its first part that is within a secret
  };

  bool Sees(char c) const { return at_ < text_.size() && text_[at_] == c; }
  void Skip(std::string_view any) { at_ = FirstNotOf(text_, any, at_); }

  void SkipSpace(const SecretPlace& place) {
    for (Skip(" \t\n,"); Sees('#'); Skip(" \t\n,")) {
      const std::size_t begin = std::exchange(at_, EndOfTomlToken(text_, at_));
      if (place.secret) spans_.push_back({begin, at_, place.id});
    }
  }

  std::string TakeName() {
    const bool quoted = Sees('"') || Sees('\'');
    const std::size_t begin = at_;
    at_ = quoted ? EndOfTomlToken(text_, at_) : FirstOf(text_, " \t.=]", at_);
    std::string written(text_.substr(begin, at_ - begin));
    if (!quoted) return written;
    const absl::StatusOr<Document> decoded = ReadToml(written + " = 0");
    return decoded.ok() ? decoded->value.begin().key() : written;
  }

  // In a header, the name of an array of tables stands for its last table. `appends` adds a table.
  DottedKey TakeKey(const SecretPlace& table, bool appends) {
    DottedKey key{.place = table};
    for (bool more = true; more;) {
      Skip(" \t.");
      if (key.place.secret && !key.hidden_from.has_value()) key.hidden_from = at_;
      key.place = finder_.Member(key.place, TakeName());
      Skip(" \t");
      more = Sees('.');
      if (appends && !more) ++table_counts_[key.place.id];
      const auto count = table_counts_.find(key.place.id);
      if (count != table_counts_.end()) key.place = finder_.Item(key.place, count->second - 1);
    }
    return key;
  }

  SecretPlace Header(const SecretPlace& root) {
    const bool appends = text_.substr(at_).starts_with("[[");
    Skip("[");
    DottedKey key = TakeKey(root, appends);
    if (key.hidden_from.has_value()) spans_.push_back({*key.hidden_from, at_, key.place.id});
    Skip("]");
    return std::move(key.place);
  }

  void KeyAndValue(const SecretPlace& table) {
    const DottedKey key = TakeKey(table, /*appends=*/false);
    Skip("= \t");
    Value(key.place);
    if (key.hidden_from.has_value()) spans_.push_back({*key.hidden_from, at_, key.place.id});
  }

  void Value(const SecretPlace& place) {
    const std::size_t begin = at_;
    if (Sees('[') || Sees('{')) {
      Parts(place);
    } else if (Sees('"') || Sees('\'')) {
      at_ = EndOfTomlToken(text_, at_);
    } else {
      // A date and its time may have a space between them.
      at_ = text_.find_last_not_of(" \t", FirstOf(text_, ",]}#\n", at_ + 1) - 1) + 1;
    }
    if (place.secret) spans_.push_back({begin, at_, place.id});
  }

  void Parts(const SecretPlace& place) {
    const bool is_array = text_[at_++] == '[';
    std::size_t index = 0;
    for (SkipSpace(place); at_ < text_.size() && !Sees(']') && !Sees('}'); SkipSpace(place)) {
      if (is_array) {
        Value(finder_.Item(place, index++));
      } else {
        KeyAndValue(place);
      }
    }
    ++at_;
  }

  SecretFinder& finder_;
  const std::string_view text_;
  std::size_t at_ = 0;
  std::map<std::uint64_t, std::size_t> table_counts_;  // of each array of tables, by its id
  Spans spans_;
};

// Every assignment counts, also one that a later one overrides.
std::optional<Spans> AssignmentSpans(
    SecretFinder& finder, const absl::StatusOr<std::vector<AssignmentSection>>& sections) {
  if (!sections.ok()) return std::nullopt;
  const SecretPlace root = finder.Root();
  Spans spans;
  for (const AssignmentSection& section : *sections) {
    for (const Assignment& assignment : section.assignments) {
      const SecretPlace place = finder.Member(root, assignment.key);
      if (place.secret) spans.push_back({assignment.begin, assignment.end, place.id});
    }
  }
  return spans;
}

std::optional<Spans> UnorderedSpans(SecretFinder& finder, std::string_view text,
                                    std::string_view format) {
  if (format == kPropertiesFormat) return AssignmentSpans(finder, ScanProperties(text));
  if (format == kEnvFormat) return AssignmentSpans(finder, ScanEnv(text));
  if (format == kTomlFormat) return TomlSpans(finder, text).Find();
  if (format == kYamlFormat) {
    if (ReadJson(text).ok()) return JsonSpans(finder, text).Find();
    const absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlStream(text);
    if (!nodes.ok()) return std::nullopt;
    return YamlSpans(finder, text, *nodes).Find();
  }
  if (format != kJsonFormat && format != kJsoncFormat) return std::nullopt;
  const absl::StatusOr<std::string> plain = WithoutJsonComments(text);
  if (!plain.ok()) return std::nullopt;
  return JsonSpans(finder, *plain).Find();
}

}  // namespace

std::optional<Spans> FindSecretSpans(SecretFinder& finder, std::string_view name,
                                     std::string_view text, std::string_view format) {
  if (finder.Root().secret) return Spans{{.end = text.size()}};
  if (format.empty()) format = IsYaml(name) ? kYamlFormat : kJsonFormat;
  std::optional<Spans> spans = UnorderedSpans(finder, text, format);
  if (!spans.has_value()) return std::nullopt;
  std::ranges::stable_sort(*spans, {}, &SecretSpan::begin);
  Spans ordered;
  for (const SecretSpan& span : *spans) {
    if (span.begin >= span.end) continue;
    if (!ordered.empty() && span.begin < ordered.back().end) {
      ordered.back().end = std::max(ordered.back().end, span.end);
    } else {
      ordered.push_back(span);
    }
  }
  return ordered;
}

}  // namespace conclave::config
