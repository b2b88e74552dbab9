#include "client/documents/text/yaml_reader.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/text/fault.h"
#include "client/documents/text/json_reader.h"
#include "client/documents/text/profiles.h"
#include "client/documents/text/yaml_events.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;
using Kind = YamlNode::Kind;

constexpr std::string_view kMergeKey = "<<";
constexpr std::string_view kDigits = "0123456789";

template <std::size_t n>
bool IsOneOf(std::string_view text, const std::array<std::string_view, n>& words) {
  for (const std::string_view word : words) {
    if (text == word) return true;
  }
  return false;
}

bool ConsistsOf(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

std::string_view WithoutSign(std::string_view text) {
  if (text.starts_with('+') || text.starts_with('-')) text.remove_prefix(1);
  return text;
}

// Digits with a point, an exponent or both: [-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?
bool IsDecimal(std::string_view text) {
  text = WithoutSign(text);
  const std::size_t exponent = text.find_first_of("eE");
  if (exponent != std::string_view::npos) {
    if (!ConsistsOf(WithoutSign(text.substr(exponent + 1)), kDigits)) return false;
    text = text.substr(0, exponent);
  }
  const std::size_t point = text.find('.');
  if (point == std::string_view::npos) return ConsistsOf(text, kDigits);
  const std::string_view whole = text.substr(0, point);
  const std::string_view part = text.substr(point + 1);
  return (whole.empty() || ConsistsOf(whole, kDigits)) &&
         (part.empty() ? !whole.empty() : ConsistsOf(part, kDigits));
}

bool IsNull(std::string_view text) {
  return IsOneOf(text, std::array<std::string_view, 5>{"", "~", "null", "Null", "NULL"});
}

// What JSON can say of a scalar, or why it cannot.
struct Typed {
  json value = {};
  std::string fault = {};
};

Typed IntegerOf(std::string_view text, std::string_view digits, int base) {
  std::uint64_t size = 0;
  const char* const end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, size, base);
  constexpr std::uint64_t kLeast = std::uint64_t{1} << 63;
  const bool negative = text.starts_with('-');
  if (error != std::errc() || stop != end || (negative && size > kLeast)) {
    return {.fault = "does not fit into 64 bits: put it in quotes as a string"};
  }
  if (negative) return {.value = static_cast<std::int64_t>(-size)};
  return {.value = size};
}

Typed DecimalOf(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  double value = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc()) return {.fault = "is too large or too small for a number"};
  return {.value = value};
}

// Without quotes or a tag: the type is by the looks, as YAML 1.2 has it in its core schema.
Typed ByLooks(std::string_view text) {
  constexpr std::array<std::string_view, 3> kTrue = {"true", "True", "TRUE"};
  constexpr std::array<std::string_view, 3> kFalse = {"false", "False", "FALSE"};
  constexpr std::array<std::string_view, 3> kInfinite = {".inf", ".Inf", ".INF"};
  constexpr std::array<std::string_view, 3> kNotANumber = {".nan", ".NaN", ".NAN"};
  if (IsNull(text)) return {.value = nullptr};
  if (IsOneOf(text, kTrue)) return {.value = true};
  if (IsOneOf(text, kFalse)) return {.value = false};
  const std::string_view bare = WithoutSign(text);
  if (IsOneOf(bare, kInfinite) || IsOneOf(text, kNotANumber)) {
    return {.fault = "is not a valid JSON number: put it in quotes if it is a string"};
  }
  if (ConsistsOf(bare, kDigits)) {
    if (bare.size() > 1 && bare[0] == '0') {
      return {.fault =
                  "begins with a 0, which YAML parsers interpret differently: put it in quotes, "
                  "write it without the 0, or with 0o if it is octal"};
    }
    return IntegerOf(text, bare, 10);
  }
  if (text.starts_with("0o") && ConsistsOf(text.substr(2), "01234567")) {
    return IntegerOf(text, text.substr(2), 8);
  }
  if (text.starts_with("0x") && ConsistsOf(text.substr(2), "0123456789abcdefABCDEF")) {
    return IntegerOf(text, text.substr(2), 16);
  }
  if (IsDecimal(text)) return DecimalOf(text);
  return {.value = text};
}

std::string_view OddSpaceAround(std::string_view text) {
  for (const std::string_view space : kOddSpaces) {
    if (text.starts_with(space) || text.ends_with(space)) return space;
  }
  return "";
}

Typed TypedScalar(const YamlNode& node) {
  if (node.tag.empty()) {
    if (!node.plain) return {.value = node.value};
    if (const std::string_view space = OddSpaceAround(node.value); !space.empty()) {
      return {.fault = fmt::format("has {} around it: use plain spaces", Quoted(space))};
    }
    return ByLooks(node.value);
  }
  if (node.tag == "!!str") return {.value = node.value};
  Typed typed = ByLooks(node.value);
  if (!typed.fault.empty()) return typed;
  const json& value = typed.value;
  if (node.tag == "!!float" && value.is_number()) return {.value = value.get<double>()};
  const bool fits = (node.tag == "!!int" && value.is_number_integer()) ||
                    (node.tag == "!!bool" && value.is_boolean()) ||
                    (node.tag == "!!null" && value.is_null());
  if (fits) return typed;
  return {.fault = fmt::format("does not match the tag {}", Quoted(node.tag))};
}

class Writer {
 public:
  Writer(std::string_view text, const std::vector<YamlNode>& nodes) : text_(text), nodes_(nodes) {}

  // The limits hold for all documents of the text together.
  absl::StatusOr<Document> Write(std::size_t root) {
    Document document;
    absl::Status status = Add("", root, &document.value);
    if (!status.ok()) return status;
    document.lines = std::exchange(lines_, {});
    document.empty_values = std::exchange(empty_values_, {});
    return document;
  }

 private:
  absl::Status Refuse(std::size_t node, std::string_view why) const {
    return FaultAt(text_, nodes_[node].at, why);
  }

  // Counts what an alias stands for each time.
  absl::Status Spend(std::size_t node, std::size_t size) {
    written_ += std::max<std::size_t>(size, 1);
    if (written_ <= kTextMax + 1) return absl::OkStatus();  // the root may lack a character
    return Refuse(
        node,
        fmt::format("with its aliases expanded, the document has more than {} bytes", kTextMax));
  }

  // Stops at a limit, because many pointers can repeat one long key.
  void NoteEmptyValue() {
    if (pointer_bytes_ > kTextMax) return;
    nlohmann::json::json_pointer pointer;
    for (const std::string& token : path_) pointer.push_back(token);
    pointer_bytes_ += empty_values_.emplace_back(pointer.to_string()).size();
  }

  // What the node is or stands for.
  absl::StatusOr<std::size_t> Resolve(std::size_t node) const {
    if (nodes_[node].kind != Kind::kAlias) return node;
    const std::size_t target = nodes_[node].target;
    if (node < nodes_[target].next) {
      return Refuse(node, "the alias refers to a value that contains it");
    }
    return target;
  }

  // Writes the node's value, which has that key.
  absl::Status Add(std::string_view key, std::size_t node, json* value) {
    const std::size_t line = nodes_[node].line;
    const absl::StatusOr<std::size_t> resolved = Resolve(node);
    if (!resolved.ok()) return resolved.status();
    lines_.Begin(key, line);
    const YamlNode& source = nodes_[*resolved];
    absl::Status status = Spend(node, source.value.size());
    if (status.ok() && source.kind == Kind::kScalar) {
      Typed typed = TypedScalar(source);
      if (!typed.fault.empty()) {
        return Refuse(*resolved, fmt::format("{} {}", Quoted(source.value), typed.fault));
      }
      *value = std::move(typed.value);
      if (source.omitted) NoteEmptyValue();
    } else if (status.ok()) {
      status = AddParts(*resolved, value);
    }
    lines_.End();
    return status;
  }

  absl::Status AddParts(std::size_t node, json* value) {
    const YamlNode& source = nodes_[node];
    const std::string_view usual = source.kind == Kind::kMap ? "!!map" : "!!seq";
    if (!source.tag.empty() && source.tag != usual) {
      return Refuse(node, fmt::format("the tag {} is not supported here", Quoted(source.tag)));
    }
    if (levels_ == kLevelsMax) {
      return Refuse(
          node,
          fmt::format("with its aliases expanded, the document is nested in more than {} levels",
                      kLevelsMax));
    }
    ++levels_;
    absl::Status status;
    if (source.kind == Kind::kMap) {
      *value = json::object();
      status = AddMembers(node, value);
    } else {
      *value = json::array();
      for (std::size_t item = node + 1; item < source.next && status.ok();
           item = nodes_[item].next) {
        if (IsMissing(nodes_[item]) && nodes_[item].end == 0 &&
            text_.substr(nodes_[item].at).starts_with(',')) {
          return Refuse(item, "a value is missing before this comma");
        }
        value->push_back(nullptr);
        path_.push_back(std::to_string(value->size() - 1));
        status = Add("", item, &value->back());
        path_.pop_back();
      }
    }
    --levels_;
    return status;
  }

  // The members of a map that the object does not have yet; then those that it merges.
  absl::Status AddMembers(std::size_t map, json* object) {
    std::set<std::string_view> keys;
    std::size_t merged = 0;
    std::size_t value = 0;
    for (std::size_t key = map + 1; key < nodes_[map].next; key = nodes_[value].next) {
      value = nodes_[key].next;
      const absl::StatusOr<std::size_t> resolved = Resolve(key);
      if (!resolved.ok()) return resolved.status();
      const YamlNode& name = nodes_[*resolved];
      if (name.kind != Kind::kScalar) return Refuse(key, "a key must be a string");
      if (name.plain && IsNull(name.value)) {
        return Refuse(key, "a key is missing; in quotes it may be empty or \"null\"");
      }
      if (name.plain && !OddSpaceAround(name.value).empty()) {
        return Refuse(
            key, fmt::format("the key {} has a special space character around it: use plain spaces",
                             Quoted(name.value)));
      }
      if (!HasColon(key, value)) {
        return Refuse(
            key, fmt::format("the key {} has no colon with a space after it", Quoted(name.value)));
      }
      if (absl::Status status = Spend(key, name.value.size()); !status.ok()) return status;
      if (!keys.insert(name.value).second) {
        return Refuse(key, fmt::format("the key {} appears twice in one map", Quoted(name.value)));
      }
      if (name.plain && name.value == kMergeKey) {
        merged = value;
        continue;
      }
      const auto [member, is_new] = object->emplace(name.value, nullptr);
      if (!is_new) continue;  // what is merged does not count where the map itself says something
      path_.push_back(name.value);
      if (absl::Status status = Add(name.value, value, &*member); !status.ok()) return status;
      path_.pop_back();
    }
    return merged == 0 ? absl::OkStatus() : Merge(merged, object, /*may_be_list=*/true);
  }

  // yaml-cpp takes a line without a colon for a key, and null for what is missing in a list.
  static bool IsMissing(const YamlNode& node) {
    return node.kind == Kind::kScalar && node.plain && node.value.empty();
  }
  bool HasColon(std::size_t key, std::size_t value) const {
    const YamlNode& name = nodes_[key];
    if (name.end != 0 && text_.substr(0, name.at).ends_with("? ")) return true;
    const std::size_t begin = name.end != 0 ? name.end : name.at + name.value.size();
    const std::size_t end = nodes_[value].at;
    if (!IsMissing(nodes_[value]) || end < nodes_[key].at) return true;  // that is `? key`
    return begin < end && text_.substr(begin, end - begin).find(':') != std::string_view::npos;
  }

  // `<<: *base` and `<<: [*first, *second]`.
  absl::Status Merge(std::size_t node, json* object, bool may_be_list) {
    const absl::StatusOr<std::size_t> resolved = Resolve(node);
    if (!resolved.ok()) return resolved.status();
    const YamlNode& source = nodes_[*resolved];
    if (levels_ == kLevelsMax || ++merges_ > kTextMax)
      return Refuse(node, "too many maps merge each other");
    ++levels_;
    absl::Status status;
    if (source.kind == Kind::kMap) {
      status = AddMembers(*resolved, object);
    } else if (source.kind == Kind::kList && may_be_list) {
      for (std::size_t item = *resolved + 1; item < source.next && status.ok();
           item = nodes_[item].next) {
        status = Merge(item, object, /*may_be_list=*/false);
      }
    } else {
      status = Refuse(node, "<< merges a map or a list of maps; in quotes it is a key like others");
    }
    --levels_;
    return status;
  }

  const std::string_view text_;
  const std::vector<YamlNode>& nodes_;
  Lines lines_;
  std::vector<std::string> path_;  // to the value that is being written
  std::vector<std::string> empty_values_;
  std::size_t pointer_bytes_ = 0;
  std::size_t merges_ = 0;
  std::size_t written_ = 0;
  std::size_t levels_ = 0;
};

// All JSON is YAML, but the parsers do not know all of its escapes.
std::optional<Document> AsJson(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \n\t");
  if (first == std::string_view::npos || (text[first] != '{' && text[first] != '[')) return {};
  absl::StatusOr<Document> document = ReadJson(text);
  if (!document.ok()) return std::nullopt;
  return *std::move(document);
}

// YAML reads the lines of most other formats as one long string.
absl::Status CheckIsNotOtherFormat(std::string_view text, const YamlNode& root) {
  if (root.kind != Kind::kScalar || !root.plain) return absl::OkStatus();
  if (text.substr(root.at, root.end - root.at).find_first_of("=\n") == std::string_view::npos) {
    return absl::OkStatus();
  }
  return FaultAt(text, root.at,
                 "as YAML the whole document is one string: write \"key: value\", or publish it "
                 "with --format properties, env, toml or text");
}

// Returns true for an unquoted string of several lines that has no sign of settings in it.
bool IsProse(std::string_view text, const YamlNode& root) {
  if (CheckIsNotOtherFormat(text, root).ok()) return false;
  const auto lacks_space = [](char first, char second) {
    return first == ':' && second != '#' && second != '\n';
  };
  return root.value.find_first_of("=;{") == std::string::npos &&
         std::ranges::adjacent_find(root.value, lacks_space) == root.value.end();
}

// Does what ReadYamlStream does, and also counts prose as unsupported.
absl::StatusOr<std::vector<YamlNode>> ReadSupportedYaml(std::string_view text, bool& unsupported) {
  absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlStream(text, &unsupported);
  if (!nodes.ok() || nodes->size() != 1 || !IsProse(text, nodes->front())) return nodes;
  unsupported = true;
  return CheckIsNotOtherFormat(text, nodes->front());
}

}  // namespace

absl::StatusOr<std::vector<Document>> YamlDocuments(std::string_view text,
                                                    const std::vector<YamlNode>& nodes) {
  std::vector<Document> documents;
  Writer writer(text, nodes);
  for (std::size_t root = 0; root < nodes.size(); root = nodes[root].next) {
    if (absl::Status status = CheckIsNotOtherFormat(text, nodes[root]); !status.ok()) return status;
    absl::StatusOr<Document> document = writer.Write(root);
    if (!document.ok()) return document.status();
    documents.push_back(*std::move(document));
  }
  return documents;
}

absl::StatusOr<Document> ReadYaml(std::string_view text, const std::vector<std::string>& profiles) {
  std::vector<Document> documents;
  if (std::optional<Document> document = AsJson(text)) {
    documents.push_back(*std::move(document));
    return MergeDocuments(std::move(documents), profiles);
  }
  bool unsupported = false;
  const absl::StatusOr<std::vector<YamlNode>> nodes = ReadSupportedYaml(text, unsupported);
  if (unsupported) {
    absl::StatusOr<Document> document = ReadUnrecordedYaml(text);
    if (!document.ok()) return nodes.status();
    documents.push_back(*std::move(document));
    return MergeDocuments(std::move(documents), profiles);
  }
  if (!nodes.ok()) return nodes.status();
  if (nodes->empty()) {
    return absl::InvalidArgumentError("the document is empty: write {} for one without settings");
  }
  absl::StatusOr<std::vector<Document>> all = YamlDocuments(text, *nodes);
  if (!all.ok()) return all.status();
  // A separator at the start or the end leaves an empty document.
  for (Document& document : *all) {
    const bool empty = document.value.is_null() && !document.empty_values.empty();
    if (!empty) documents.push_back(std::move(document));
  }
  if (documents.empty()) return std::move(all->front());
  return MergeDocuments(std::move(documents), profiles);
}

bool NeedsUnrecordedYamlReader(std::string_view text) {
  bool unsupported = false;
  return !AsJson(text).has_value() && !ReadSupportedYaml(text, unsupported).ok() && unsupported &&
         ReadUnrecordedYaml(text).ok();
}

absl::StatusOr<Document> ReadUnrecordedYaml(std::string_view text) {
  if (std::optional<Document> document = AsJson(text)) return *std::move(document);
  const absl::StatusOr<std::vector<YamlNode>> nodes = ReadYamlNodes(text);
  if (!nodes.ok()) return nodes.status();
  return Writer(text, *nodes).Write(0);
}

}  // namespace conclave::config
