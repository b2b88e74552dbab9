#include "client/documents/text/yaml_events.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <array>
#include <map>
#include <sstream>
#include <utility>

#include "client/documents/text/document.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::string_view kStandardTags = "tag:yaml.org,2002:";

// Ends yaml-cpp's parser from within.
struct Refusal {
  absl::Status status;
};

std::size_t BeginOfLine(std::string_view text, std::size_t at) {
  return at == 0 ? 0 : text.rfind('\n', at - 1) + 1;
}

absl::Status TabFault(std::string_view text, std::size_t tab) {
  return FaultAt(text, tab, "the line is indented with a tab: use spaces");
}

// yaml-cpp writes the escapes \N and \_ as one byte each, U+0085 and U+00A0, where UTF-8 has two.
std::string WithWholeCharacters(const std::string& value) {
  std::string whole;
  for (std::string_view rest = value; !rest.empty();) {
    const std::string_view all = rest;
    if (TakeCharacter(rest) == kNoCharacter) whole += '\xc2';
    whole += all.substr(0, all.size() - rest.size());
  }
  return whole;
}

// yaml-cpp reports `null` and an omitted value alike, the latter at the token that follows it.
bool SpellsNull(std::string_view rest, bool has_anchor) {
  const auto skip_to = [&](std::size_t at) { rest.remove_prefix(std::min(at, rest.size())); };
  if (has_anchor) skip_to(rest.find_first_not_of(" \t\n", rest.find_first_of(" \t\n,]}")));
  for (const std::string_view word : {"~", "null", "Null", "NULL"}) {
    if (!rest.starts_with(word)) continue;
    skip_to(rest.find_first_not_of(" \t", word.size()));
    return rest.empty() || std::string_view("\n#,]}").find(rest[0]) != std::string_view::npos;
  }
  return false;
}

class Collector : public YAML::EventHandler {
 public:
  explicit Collector(std::string_view text) : text_(text) {}

  bool has_ended() const { return ended_; }
  std::vector<YamlNode> TakeNodes() { return std::move(nodes_); }

  void OnDocumentStart(const YAML::Mark& mark) override {
    if (!ended_) return;
    Refuse(
        static_cast<std::size_t>(mark.pos),
        "a second document begins, but only one is read; publish with --format yaml to merge them");
  }
  void OnDocumentEnd() override { ended_ = true; }

  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    YamlNode& node = Add(YamlNode::Kind::kScalar, mark, "?", anchor);
    node.omitted = !SpellsNull(text_.substr(node.at), anchor != 0);
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    YamlNode& node = Add(YamlNode::Kind::kAlias, mark, "", 0);
    node.target = anchors_.at(anchor);
  }
  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& value) override {
    Add(YamlNode::Kind::kScalar, mark, tag, anchor).value = WithWholeCharacters(value);
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value style) override {
    Open(YamlNode::Kind::kList, mark, tag, anchor, style);
  }
  void OnSequenceEnd() override { Close(); }
  void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value style) override {
    Open(YamlNode::Kind::kMap, mark, tag, anchor, style);
  }
  void OnMapEnd() override { Close(); }

 private:
  struct Level {
    std::size_t node;
    bool is_block;
  };

  [[noreturn]] void Refuse(std::size_t at, std::string_view why) const {
    throw Refusal{FaultAt(text_, at, why)};
  }

  YamlNode& Add(YamlNode::Kind kind, const YAML::Mark& mark, const std::string& tag,
                YAML::anchor_t anchor) {
    const std::size_t at = std::min(static_cast<std::size_t>(std::max(mark.pos, 0)), text_.size());
    // Lists and maps in brackets may be indented as one likes, others not.
    if (levels_.empty() || levels_.back().is_block) {
      const std::size_t begin = BeginOfLine(text_, at);
      const std::size_t tab = text_.substr(0, at).find('\t', begin);
      const std::size_t first = text_.find_first_not_of(" \t", begin);
      if (tab < first && first >= at) throw Refusal{TabFault(text_, tab)};
    }
    // %TAG can put a long prefix before each of many tags.
    tag_bytes_ += tag.size();
    if (tag_bytes_ > 16 * kTextMax) Refuse(at, "the tags of the document are too long");
    if (anchor != 0) anchors_[anchor] = nodes_.size();
    YamlNode& node = nodes_.emplace_back();
    node.kind = kind;
    node.at = at;
    node.line = static_cast<std::size_t>(std::max(mark.line, 0)) + 1;
    node.next = nodes_.size();
    node.plain = tag == "?";
    if (tag.starts_with(kStandardTags)) {
      node.tag = "!!" + tag.substr(kStandardTags.size());
    } else if (tag != "?" && tag != "!") {
      node.tag = tag;
    }
    return node;
  }

  void Open(YamlNode::Kind kind, const YAML::Mark& mark, const std::string& tag,
            YAML::anchor_t anchor, YAML::EmitterStyle::value style) {
    const std::size_t at = Add(kind, mark, tag, anchor).at;
    if (levels_.size() == kLevelsMax) {
      Refuse(at, fmt::format("lists and maps are nested in more than {} levels", kLevelsMax));
    }
    levels_.push_back({nodes_.size() - 1, style != YAML::EmitterStyle::Flow});
  }

  void Close() {
    nodes_[levels_.back().node].next = nodes_.size();
    levels_.pop_back();
  }

  const std::string_view text_;
  std::vector<YamlNode> nodes_;
  std::vector<Level> levels_;
  std::map<YAML::anchor_t, std::size_t> anchors_;
  std::size_t tag_bytes_ = 0;
  bool ended_ = false;
};

// What to do about it, where yaml-cpp says only what it has met.
std::string PlainWords(std::string_view said) {
  struct Pair {
    std::string_view said;
    std::string_view meant;
  };
  constexpr std::string_view kIndentation =
      "the line does not fit the lines above it: check its indentation, its colon and its quotes";
  constexpr std::array<Pair, 12> kWords = {{
      {"illegal map value",
       "\": \" is not allowed here: put the string in quotes, or check the indentation"},
      {"illegal block entry", "\"- \" is not allowed here: start the list on a new line"},
      {"end of map not found", kIndentation},
      {"end of sequence not found", kIndentation},
      {"end of map flow not found", "the { is not closed with a }, or a comma is missing"},
      {"end of sequence flow not found", "the [ is not closed with a ], or a comma is missing"},
      {"illegal EOF in scalar", "the string has no closing quote"},
      {"illegal flow end", "unmatched closing bracket"},
      {"the referenced anchor is not defined", "the alias refers to an undefined anchor (&)"},
      {"unknown token", "a string that begins with this character needs quotes"},
      {"illegal tab when looking for indentation", "the line is indented with a tab: use spaces"},
      {"illegal document indicator in scalar", "the string has no closing quote"},
  }};
  for (const Pair& pair : kWords) {
    if (said.starts_with(pair.said)) return std::string(pair.meant);
  }
  // It may repeat a part of the text.
  const std::string quoted = Quoted(said);
  return quoted.substr(1, quoted.rfind('"') - 1);
}

// yaml-cpp takes the end of the text for the quote that is missing there. That can only be the last
// quoted scalar's.
absl::Status CheckLastQuote(std::string_view text, const std::vector<YamlNode>& nodes) {
  const auto last = std::find_if(nodes.rbegin(), nodes.rend(), [](const YamlNode& node) {
    return node.kind == YamlNode::Kind::kScalar && !node.plain;
  });
  if (last == nodes.rend()) return absl::OkStatus();
  std::size_t at = last->at;
  while (at < text.size() && (text[at] == '&' || text[at] == '!')) {
    at = text.find_first_not_of(" \t\n", text.find_first_of(" \t\n", at));
  }
  if (at >= text.size() || (text[at] != '"' && text[at] != '\'')) return absl::OkStatus();
  for (std::size_t end = at + 1; end < text.size(); ++end) {
    if (text[end] == '\\' && text[at] == '"') {
      ++end;
    } else if (text[end] == text[at]) {
      const bool is_doubled = text[at] == '\'' && text.substr(end + 1).starts_with('\'');
      if (!is_doubled) return absl::OkStatus();
      ++end;
    }
  }
  return FaultAt(text, at, "the string has no closing quote");
}

// yaml-cpp takes some of them for the end of the text.
absl::Status CheckCharacters(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<unsigned char>(text[at]);
    if (byte < 0x20 && byte != '\t' && byte != '\n') {
      return FaultAt(
          text, at,
          fmt::format("unexpected control character {}: write it as \\x{:02x} in double quotes",
                      Quoted(text.substr(at, 1)), byte));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status YamlSyntaxError(std::string_view text, std::size_t at, std::string_view message) {
  const std::size_t begin = BeginOfLine(text, at);
  const std::size_t tab = text.find('\t', begin);
  if (tab < text.find_first_not_of(" \t", begin)) return TabFault(text, tab);
  if (text.substr(at).starts_with("```")) {
    return FaultAt(text, at, "unexpected Markdown code fence: keep only its content");
  }
  // The line before may have been misread, so that this one does not fit it.
  const std::size_t before = BeginOfLine(text, begin == 0 ? 0 : begin - 1);
  for (const std::string_view space : kOddSpaces) {
    const std::size_t odd = text.substr(0, text.find('\n', at)).find(space, before);
    if (odd != std::string_view::npos) {
      return FaultAt(text, odd, fmt::format("{} is not a plain space", Quoted(space)));
    }
  }
  return FaultAt(text, at, message);
}

absl::Status CheckYamlText(std::string_view text) {
  if (const absl::Status status = CheckCharacters(text); !status.ok()) return status;
  if (text.starts_with("%YAML") && !text.starts_with("%YAML 1.2")) {
    return FaultAt(text, 0, "only YAML 1.2 is supported, in which `no` is a string");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<YamlNode>> ReadYamlNodes(std::string_view text) {
  if (absl::Status status = CheckYamlText(text); !status.ok()) return status;
  Collector collector(text);
  try {
    std::istringstream stream{std::string(text)};
    YAML::Parser parser(stream);
    while (parser.HandleNextDocument(collector)) {
    }
  } catch (const Refusal& refusal) {
    return refusal.status;
  } catch (const YAML::ParserException& exception) {
    const auto at = static_cast<std::size_t>(std::max(exception.mark.pos, 0));
    return YamlSyntaxError(text, std::min(at, text.size()), PlainWords(exception.msg));
  } catch (const YAML::Exception& exception) {
    return absl::InvalidArgumentError(PlainWords(exception.msg));
  }
  std::vector<YamlNode> nodes = collector.TakeNodes();
  if (nodes.empty()) {
    return absl::InvalidArgumentError("the document is empty: write {} for one without settings");
  }
  if (const absl::Status status = CheckLastQuote(text, nodes); !status.ok()) return status;
  return nodes;
}

}  // namespace conclave::config
