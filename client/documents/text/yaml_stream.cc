// The part of yaml_events.h that libyaml implements.
#include <yaml.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/yaml_events.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

std::string StringOfYaml(const yaml_char_t* text) {
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

char StyleOfScalar(yaml_scalar_style_t style) {
  if (style == YAML_SINGLE_QUOTED_SCALAR_STYLE) return '\'';
  if (style == YAML_DOUBLE_QUOTED_SCALAR_STYLE) return '"';
  if (style == YAML_LITERAL_SCALAR_STYLE) return '|';
  return style == YAML_FOLDED_SCALAR_STYLE ? '>' : '\0';
}

class StreamReader {
 public:
  explicit StreamReader(std::string_view text) : text_(text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
      if ((static_cast<unsigned char>(text[at]) & 0xc0) == 0x80) continue;
      characters_.push_back(static_cast<std::uint32_t>(at));
      if (text[at] == '\n') lines_.push_back(static_cast<std::uint32_t>(characters_.size()));
    }
  }

  absl::StatusOr<std::vector<YamlNode>> Read() {
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) == 0) return absl::ResourceExhaustedError("out of memory");
    const absl::Cleanup delete_parser = [&] { yaml_parser_delete(&parser); };
    yaml_parser_set_encoding(&parser, YAML_UTF8_ENCODING);
    // A last line of spaces is a line of a block scalar, also without its line break.
    std::string input(text_);
    const std::size_t last = text_.find_last_not_of(' ');
    if (last < text_.size() - 1 && text_[last] == '\n') input += '\n';
    yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(input.data()),
                                 input.size());
    while (true) {
      yaml_event_t event;
      if (yaml_parser_parse(&parser, &event) == 0) {
        unsupported_ = IsUnsupported(parser);
        return ErrorOf(parser);
      }
      const absl::Cleanup delete_event = [&] { yaml_event_delete(&event); };
      if (event.type == YAML_STREAM_END_EVENT) return std::move(nodes_);
      if (absl::Status status = Take(event); !status.ok()) return status;
      if (absl::Status status = CheckLastAnchor(); !status.ok()) {
        unsupported_ = true;
        return status;
      }
    }
  }

  bool unsupported() const { return unsupported_; }

 private:
  // libyaml rejects reserved directives, most characters in the names of anchors, tabs in some
  // places, and a string in brackets that begins with a colon.
  bool IsUnsupported(const yaml_parser_t& parser) const {
    if (parser.problem == nullptr || parser.context == nullptr) return false;
    const std::string_view context = parser.context;
    const std::string_view rest = text_.substr(OffsetOf(parser.problem_mark));
    return std::string_view(parser.problem) == "found unknown directive name" ||
           context.ends_with("an anchor") || rest.starts_with('\t') ||
           (context.ends_with("a flow node") && rest.starts_with(':'));
  }

  // YAML 1.2 reads "&a:b" as one name. libyaml would take ":b" for a part of the value.
  absl::Status CheckLastAnchor() const {
    if (nodes_.empty() || nodes_.back().anchor.empty()) return absl::OkStatus();
    const YamlNode& node = nodes_.back();
    const std::size_t after = node.at + 1 + node.anchor.size();
    if (text_[node.at] != '&' || text_.substr(after, 1).find_first_of(":?") != 0) {
      return absl::OkStatus();
    }
    return FaultAt(text_, after, "the name of an anchor may have only letters, digits, - and _");
  }

  // libyaml counts characters, not bytes.
  std::size_t OffsetOf(const yaml_mark_t& mark) const {
    if (mark.line >= lines_.size()) return text_.size();
    const std::size_t character = lines_[mark.line] + mark.column;
    return character < characters_.size() ? characters_[character] : text_.size();
  }

  absl::Status ErrorOf(const yaml_parser_t& parser) const {
    const std::string_view problem = parser.problem == nullptr ? "out of memory" : parser.problem;
    const std::string_view context = parser.context == nullptr ? "" : parser.context;
    if (parser.error == YAML_READER_ERROR) {
      return FaultAt(text_, std::min(parser.problem_offset, text_.size()),
                     "YAML does not allow this character: write it as \\uXXXX in double quotes");
    }
    const std::size_t begin = OffsetOf(parser.context_mark);
    if (context.ends_with("quoted scalar") && problem.starts_with("found unexpected")) {
      return FaultAt(text_, begin, "the string has no closing quote");
    }
    if (problem == "could not find expected ':'") {
      return YamlSyntaxError(text_, begin, "the key has no colon with a space after it");
    }
    std::string message = fmt::format("{}{}{}", problem, context.empty() ? "" : " ", context);
    if (context.starts_with("while parsing a block") || problem.starts_with("mapping values")) {
      message += ": check the indentation, and quote strings that contain \": \"";
    } else if (problem.ends_with("cannot start any token")) {
      message = "a string that begins with this character needs quotes";
    }
    return YamlSyntaxError(text_, OffsetOf(parser.problem_mark), message);
  }

  absl::Status Take(const yaml_event_t& event) {
    switch (event.type) {
      case YAML_DOCUMENT_START_EVENT:
        anchors_.clear();
        break;
      case YAML_SCALAR_EVENT:
        AddScalar(event);
        break;
      case YAML_ALIAS_EVENT:
        return AddAlias(event);
      case YAML_SEQUENCE_START_EVENT: {
        const auto& start = event.data.sequence_start;
        Add(YamlNode::Kind::kList, event, start.anchor, start.tag);
        return Open(start.style == YAML_FLOW_SEQUENCE_STYLE ? '[' : '\0');
      }
      case YAML_MAPPING_START_EVENT: {
        const auto& start = event.data.mapping_start;
        Add(YamlNode::Kind::kMap, event, start.anchor, start.tag);
        return Open(start.style == YAML_FLOW_MAPPING_STYLE ? '{' : '\0');
      }
      case YAML_SEQUENCE_END_EVENT:
      case YAML_MAPPING_END_EVENT:
        Close(event);
        break;
      default:
        break;
    }
    return absl::OkStatus();
  }

  YamlNode& Add(YamlNode::Kind kind, const yaml_event_t& event, const yaml_char_t* anchor,
                const yaml_char_t* tag) {
    constexpr std::string_view kStandard = "tag:yaml.org,2002:";
    YamlNode& node = nodes_.emplace_back();
    node.kind = kind;
    node.at = OffsetOf(event.start_mark);
    node.end = last_end_ = std::max(node.at, OffsetOf(event.end_mark));
    node.line = std::min(event.start_mark.line + 1, lines_.size());
    node.next = nodes_.size();
    node.anchor = StringOfYaml(anchor);
    if (anchor != nullptr) anchors_[node.anchor] = nodes_.size() - 1;
    node.tag = StringOfYaml(tag);
    if (node.tag.starts_with(kStandard)) node.tag.replace(0, kStandard.size(), "!!");
    if (node.tag == "!") node.tag.clear();
    return node;
  }

  void AddScalar(const yaml_event_t& event) {
    const auto& scalar = event.data.scalar;
    YamlNode& node = Add(YamlNode::Kind::kScalar, event, scalar.anchor, scalar.tag);
    node.value.assign(reinterpret_cast<const char*>(scalar.value), scalar.length);
    node.style = StyleOfScalar(scalar.style);
    node.plain = node.style == '\0' && scalar.tag == nullptr;
    node.omitted = node.plain && node.value.empty();
    // In brackets, libyaml takes the first character of "?a" for the indicator of a key.
    if (node.plain && !node.omitted && text_.substr(0, node.at).ends_with('?')) {
      node.value.insert(0, "?");
      --node.at;
    }
    if (node.style != '|' && node.style != '>') return;
    // A block scalar extends over the empty lines after it, which count only if it keeps them.
    const std::size_t last = node.value.ends_with("\n\n")
                                 ? text_.rfind('\n', node.end - 1)
                                 : text_.find_last_not_of(" \n", node.end - 1) + 1;
    node.end = last_end_ = std::clamp(last, node.at, node.end);
  }

  absl::Status AddAlias(const yaml_event_t& event) {
    YamlNode& node = Add(YamlNode::Kind::kAlias, event, nullptr, nullptr);
    const auto found = anchors_.find(StringOfYaml(event.data.alias.anchor));
    if (found == anchors_.end()) {
      return FaultAt(text_, node.at, "the alias refers to an undefined anchor (&)");
    }
    node.target = found->second;
    return absl::OkStatus();
  }

  absl::Status Open(char bracket) {
    YamlNode& node = nodes_.back();
    if (open_.size() == kLevelsMax) {
      return FaultAt(text_, node.at,
                     fmt::format("lists and maps are nested in more than {} levels", kLevelsMax));
    }
    node.style = bracket;
    // The event includes the bracket, or the first dash of a list that is not indented.
    const bool after_dash =
        node.kind == YamlNode::Kind::kList && !text_.substr(node.end).starts_with('-');
    node.content = node.end - (node.end > node.at && (bracket != '\0' || after_dash) ? 1 : 0);
    open_.push_back(nodes_.size() - 1);
    return absl::OkStatus();
  }

  void Close(const yaml_event_t& event) {
    YamlNode& node = nodes_[open_.back()];
    open_.pop_back();
    if (node.style != '\0') last_end_ = OffsetOf(event.end_mark);
    node.end = last_end_;
    node.next = nodes_.size();
  }

  const std::string_view text_;
  std::vector<std::uint32_t> characters_;   // the offset of each
  std::vector<std::uint32_t> lines_ = {0};  // the first character of each
  std::vector<YamlNode> nodes_;
  std::vector<std::size_t> open_;
  std::map<std::string, std::size_t> anchors_;
  std::size_t last_end_ = 0;
  bool unsupported_ = false;
};

}  // namespace

absl::StatusOr<std::vector<YamlNode>> ReadYamlStream(std::string_view text, bool* unsupported) {
  if (text.empty()) return std::vector<YamlNode>();
  if (absl::Status status = CheckYamlText(text); !status.ok()) return status;
  // libyaml takes quadratic time for these directives, and only the standard tags have a meaning.
  const std::size_t directive = text.starts_with("%TAG") ? 0 : text.find("\n%TAG");
  if (directive != std::string_view::npos) {
    if (unsupported != nullptr) *unsupported = true;
    return FaultAt(text, text.find('%', directive), "%TAG directives are not supported");
  }
  // libyaml follows YAML 1.1 here.
  for (const std::string_view separator : {"\u0085", "\u2028", "\u2029"}) {
    if (const std::size_t at = text.find(separator); at != std::string_view::npos) {
      return FaultAt(text, at,
                     fmt::format("some YAML parsers take this character for a line break: write it "
                                 "as {} in double quotes",
                                 Escaped(separator)));
    }
  }
  StreamReader reader(text);
  absl::StatusOr<std::vector<YamlNode>> nodes = reader.Read();
  if (unsupported != nullptr) *unsupported = reader.unsupported();
  return nodes;
}

}  // namespace conclave::config
