#include "client/ctl/render/template_syntax.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace conclave::ctl {
namespace {

using PartKind = TemplatePart::Kind;

constexpr std::string_view kTagSpaces = " \t\n\v\f\r";
constexpr std::size_t kShownTagMax = 100;

std::string_view TrimTag(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(kTagSpaces)));
  return text.substr(0, text.find_last_not_of(kTagSpaces) + 1);
}

std::string ShownTag(std::string_view name) {
  return std::string(name.substr(0, kShownTagMax)) + (name.size() > kShownTagMax ? "..." : "");
}

// Returns true if `text` is the word, or starts with it and a space.
bool StartsWithKeyword(std::string_view text, std::string_view word) {
  return text.substr(0, text.find_first_of(kTagSpaces)) == word;
}

class TemplateParser {
 public:
  explicit TemplateParser(TemplateSyntax& syntax) : syntax_(syntax), text_(syntax.text) {}

  absl::Status Run() {
    while (at_ < text_.size()) {
      const std::size_t tag = std::min(Find(opener_, at_), text_.size());
      if (tag > at_) Add(PartKind::kText, text_.substr(at_, tag - at_));
      at_ = tag;
      if (tag == text_.size()) break;
      if (absl::Status status = ReadTag(); !status.ok()) return status;
    }
    return open_.empty() ? AddOperands() : Unclosed(open_.front());
  }

 private:
  // Unlike string_view::find, memmem takes linear time for a long delimiter.
  std::size_t Find(std::string_view delimiter, std::size_t from) const {
    const void* found =
        memmem(text_.data() + from, text_.size() - from, delimiter.data(), delimiter.size());
    if (found == nullptr) return std::string_view::npos;
    return static_cast<std::size_t>(static_cast<const char*>(found) - text_.data());
  }

  absl::Status Error(std::size_t position, std::string_view message) const {
    return absl::InvalidArgumentError(syntax_.MessageAt(position, message));
  }

  absl::Status Unclosed(std::size_t index) const {
    const TemplatePart& part = syntax_.parts[index];
    return Error(part.position,
                 fmt::format("Unclosed section \"{}\"", ShownTag(syntax_.TextOf(part))));
  }

  void Add(PartKind kind, std::string_view content) {
    syntax_.parts.push_back({.kind = kind,
                             .position = static_cast<std::uint32_t>(at_),
                             .begin = static_cast<std::uint32_t>(content.data() - text_.data()),
                             .size = static_cast<std::uint32_t>(content.size()),
                             .next = static_cast<std::uint32_t>(syntax_.parts.size() + 1)});
  }

  absl::Status ReadTag() {
    const bool triple = opener_ == "{{" && closer_ == "}}" && text_.substr(at_).starts_with("{{{");
    const std::string_view closer = triple ? "}}}" : closer_;
    const std::size_t begin = at_ + opener_.size() + (triple ? 1 : 0);
    const std::size_t end = Find(closer, begin);
    if (end == std::string_view::npos) return Error(at_, "Unclosed tag");
    absl::Status status = AddTag(TrimTag(text_.substr(begin, end - begin)), triple);
    at_ = end + closer.size();
    return status;
  }

  absl::Status AddTag(std::string_view content, bool triple) {
    if (content.starts_with('=')) return SetDelimiters(content);
    const char sigil = triple || content.empty() ? ' ' : content[0];
    const std::string_view name = TrimTag(content.substr(content.empty() ? 0 : 1));
    if (sigil == '/' && open_.empty() && name.starts_with('*')) {
      return Error(at_, fmt::format("the comment {}", kGoTagMessage));
    }
    if (sigil == '/') return Close(name);
    if (sigil == '#' || sigil == '^') {
      if (open_.size() == kTemplateDepthMax) {
        return Error(at_, fmt::format("sections are nested more than {} deep", kTemplateDepthMax));
      }
      open_.push_back(syntax_.parts.size());
      Add(sigil == '#' ? PartKind::kSection : PartKind::kInverted, name);
    } else if (sigil == '!' || sigil == '>') {
      Add(sigil == '!' ? PartKind::kSilent : PartKind::kPartial, name);
    } else {
      Add(PartKind::kVariable, sigil == '&' ? name : content);
    }
    return absl::OkStatus();
  }

  absl::Status SetDelimiters(std::string_view content) {
    const std::string_view both = TrimTag(content.substr(1, content.size() - 2));
    const std::size_t space = both.find(' ');
    const auto invalid = [this] { return Error(at_, "Invalid set delimiter tag"); };
    if (!content.ends_with('=') || space == std::string_view::npos) return invalid();
    opener_ = both.substr(0, space);
    closer_ = both.substr(both.find_first_not_of(' ', space));
    for (const std::string_view delimiter : {opener_, closer_}) {
      if (delimiter.find_first_of("= \t\n\v\f\r") != std::string_view::npos) return invalid();
    }
    Add(PartKind::kSilent, content);
    return absl::OkStatus();
  }

  // The end tag decides what a section is: {{/if x}} ends the section of a key named "if x".
  absl::Status Close(std::string_view name) {
    if (open_.empty()) return Error(at_, fmt::format("Unopened section \"{}\"", ShownTag(name)));
    const std::size_t index = open_.back();
    open_.pop_back();
    TemplatePart& section = syntax_.parts[index];
    section.next = static_cast<std::uint32_t>(syntax_.parts.size());
    const std::string_view opened = syntax_.TextOf(section);
    if (name == opened) return absl::OkStatus();
    if (name == "if" && section.kind == PartKind::kSection && StartsWithKeyword(opened, "if")) {
      section.kind = PartKind::kIf;
      return AddBranches(index);
    }
    return name == TrimTag(opened.substr(0, opened.find('|'))) ? absl::OkStatus() : Unclosed(index);
  }

  // `else` is a keyword only directly within an `if`.
  absl::Status AddBranches(std::size_t index) {
    std::vector<TemplatePart>& parts = syntax_.parts;
    absl::Status status = AddCondition(index, syntax_.TextOf(parts[index]));
    bool has_last = false;
    for (std::size_t i = index + 1; status.ok() && i < parts[index].next; i = parts[i].next) {
      const std::string_view name = syntax_.TextOf(parts[i]);
      if (parts[i].kind != PartKind::kVariable || !StartsWithKeyword(name, "else")) continue;
      parts[i].kind = PartKind::kElse;
      const std::string_view rest = TrimTag(name.substr(std::string_view("else").size()));
      if (has_last) return TagError(i, "follows the last {{else}}");
      has_last = rest.empty();
      if (!has_last) status = AddCondition(i, rest);
    }
    return status;
  }

  absl::Status TagError(std::size_t index, std::string_view message) const {
    return absl::InvalidArgumentError(syntax_.MessageFor(syntax_.parts[index], message));
  }

  absl::Status CountExpression(std::size_t index) {
    expression_bytes_ += syntax_.parts[index].size;
    if (expression_bytes_ <= kTemplateExpressionBytesMax) return absl::OkStatus();
    return TagError(index, "exceeds the limit of 256 KiB for all tags with conditions or filters");
  }

  absl::Status AddCondition(std::size_t index, std::string_view text) {
    if (!StartsWithKeyword(text, "if")) return TagError(index, "lacks the word if");
    if (absl::Status status = CountExpression(index); !status.ok()) return status;
    absl::StatusOr<TemplateCondition> condition = ParseTemplateCondition(text.substr(2));
    if (!condition.ok()) return TagError(index, std::string(condition.status().message()));
    syntax_.conditions.emplace(index, *std::move(condition));
    return absl::OkStatus();
  }

  absl::Status AddOperands() {
    for (std::size_t index = 0; index < syntax_.parts.size(); ++index) {
      const PartKind kind = syntax_.parts[index].kind;
      const std::string_view name = syntax_.TextOf(syntax_.parts[index]);
      const bool has_value =
          kind == PartKind::kVariable || kind == PartKind::kSection || kind == PartKind::kInverted;
      if (!has_value || name.find('|') == std::string_view::npos) continue;
      if (absl::Status status = CountExpression(index); !status.ok()) return status;
      syntax_.operands.emplace(index, ParseTemplateOperand(name));
    }
    return absl::OkStatus();
  }

  TemplateSyntax& syntax_;
  const std::string_view text_;
  std::size_t at_ = 0;
  std::string_view opener_ = "{{";
  std::string_view closer_ = "}}";
  std::vector<std::size_t> open_;  // the sections without an end tag so far
  std::size_t expression_bytes_ = 0;
};

}  // namespace

std::string TemplateSyntax::MessageAt(std::size_t position, std::string_view message) const {
  const std::string_view before = std::string_view(text).substr(0, position);
  return fmt::format("{}:{}: {}", name, 1 + std::ranges::count(before, '\n'), message);
}

std::string TemplateSyntax::MessageFor(const TemplatePart& tag, std::string_view message) const {
  return MessageAt(tag.position, fmt::format("{{{{{}}}}} {}", ShownTag(TextOf(tag)), message));
}

bool LooksLikeGoTag(std::string_view content) {
  const std::string_view head = TrimTag(content.substr(0, content.find('|')));
  if (head.size() > 1 && head.find_first_of("$.(") == 0) return !head.starts_with(".@");
  const std::size_t space = head.find_first_of(kTagSpaces);
  if (space == std::string_view::npos || head.starts_with('"')) return false;
  for (const std::string_view word : {"-", "range", "with"}) {
    if (StartsWithKeyword(head, word)) return true;
  }
  return !StartsWithKeyword(head, "else") &&
         head.find_first_of("\"`$.(", space) != std::string_view::npos;
}

absl::StatusOr<TemplateSyntax> ParseTemplateSyntax(std::string name, std::string text) {
  if (text.size() > kTemplateBytesMax) {
    return absl::InvalidArgumentError(name + ": the template is larger than 8 MiB");
  }
  TemplateSyntax syntax{.name = std::move(name), .text = std::move(text)};
  if (absl::Status status = TemplateParser(syntax).Run(); !status.ok()) return status;
  return syntax;
}

}  // namespace conclave::ctl
