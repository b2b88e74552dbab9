#include "client/documents/text/key_values.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/profiles.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

// A position in a text that knows its line.
class TextCursor {
 public:
  explicit TextCursor(std::string_view text) : text_(text) {}

  std::size_t at() const { return at_; }
  std::size_t line() const { return line_; }
  bool done() const { return at_ == text_.size(); }
  std::string_view rest() const { return text_.substr(at_); }
  std::string_view rest_of_line() const { return rest().substr(0, rest().find('\n')); }

  // The end of the text counts as a line break.
  char Peek() const { return done() ? '\n' : text_[at_]; }
  bool Sees(std::string_view any) const { return any.find(Peek()) != std::string_view::npos; }
  char Take() {
    const char c = Peek();
    if (!done()) ++at_;
    if (c == '\n') ++line_;
    return c;
  }
  void Skip(std::size_t count) {
    for (; count > 0; --count) Take();
  }
  void SkipBlanks() {
    while (Sees(" \t\f")) Take();
  }
  void SkipLine() { Skip(rest_of_line().size() + 1); }
  absl::Status Error(std::string_view message) const { return FaultAt(text_, at_, message); }

 private:
  std::string_view text_;
  std::size_t at_ = 0;
  std::size_t line_ = 1;
};

// A backslash at the end of a line joins the next line, without its indentation.
void SkipContinuations(TextCursor& cursor) {
  while (cursor.rest().starts_with("\\\n") || cursor.rest() == "\\") {
    cursor.Skip(2);
    cursor.SkipBlanks();
  }
}

void SkipPropertyBlanks(TextCursor& cursor) {
  cursor.SkipBlanks();
  SkipContinuations(cursor);
}

// Takes \uXXXX, which may be spread over continued lines.
std::optional<char32_t> TakeUtf16Unit(TextCursor& cursor) {
  SkipContinuations(cursor);
  if (!cursor.rest().starts_with("\\u")) return std::nullopt;
  cursor.Skip(2);
  std::string digits;
  while (digits.size() < 4) {
    SkipContinuations(cursor);
    digits += cursor.Take();
  }
  std::uint32_t unit = 0;
  const char* const end = digits.data() + digits.size();
  if (std::from_chars(digits.data(), end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

absl::Status TakeUnicodeEscape(TextCursor& cursor, std::string& to) {
  const TextCursor begin = cursor;
  const std::optional<char32_t> unit = TakeUtf16Unit(cursor);
  if (!unit.has_value()) {
    return begin.Error(R"(\u needs four hexadecimal digits: write \\ for a backslash)");
  }
  char32_t character = *unit;
  if (character >= 0xd800 && character < 0xe000) {
    const char32_t low = TakeUtf16Unit(cursor).value_or(0);
    if (character >= 0xdc00 || low < 0xdc00 || low >= 0xe000) {
      return begin.Error("this \\u escape is half of a surrogate pair");
    }
    character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
  }
  AppendUtf8(to, character);
  return absl::OkStatus();
}

// Reads a key or a value, up to one of `stops` that is not escaped.
absl::Status TakePropertyText(TextCursor& cursor, std::string_view stops, std::string& to) {
  for (SkipContinuations(cursor); !cursor.Sees(stops); SkipContinuations(cursor)) {
    if (cursor.rest().starts_with("\\u")) {
      if (absl::Status status = TakeUnicodeEscape(cursor, to); !status.ok()) return status;
    } else if (const char c = cursor.Take(); c != '\\') {
      to += c;
    } else {
      const char escaped = cursor.Take();
      const std::size_t known = std::string_view("tnrf").find(escaped);
      to += known == std::string_view::npos ? escaped : "\t\n\r\f"[known];
    }
  }
  return absl::OkStatus();
}

absl::Status TakeProperty(TextCursor& cursor, Assignment& property) {
  property.line = cursor.line();
  if (absl::Status status = TakePropertyText(cursor, "=: \t\f\n", property.key); !status.ok()) {
    return status;
  }
  property.has_separator = !cursor.Sees("\n");
  SkipPropertyBlanks(cursor);
  if (cursor.Sees("=:")) cursor.Take();
  SkipPropertyBlanks(cursor);
  property.begin = cursor.at();
  absl::Status status = TakePropertyText(cursor, "\n", property.value);
  property.end = cursor.at();
  return status;
}

bool IsSectionSeparator(std::string_view line) {
  line = line.substr(0, line.find_last_not_of(" \t\f") + 1);
  return line == "#---" || line == "!---";
}

absl::Status TakeQuotedVariable(TextCursor& cursor, Assignment& variable) {
  const TextCursor begin = cursor;
  const char quote = cursor.Take();
  while (cursor.Peek() != quote) {
    if (cursor.done()) return begin.Error("the value has no closing quote");
    const char c = cursor.Take();
    const std::size_t known = c == '\\' && quote == '"'
                                  ? std::string_view("nrt\"\\$`").find(cursor.Peek())
                                  : std::string_view::npos;
    if (known != std::string_view::npos) cursor.Take();
    variable.value += known == std::string_view::npos ? c : "\n\r\t\"\\$`"[known];
  }
  cursor.Take();
  variable.end = cursor.at();
  cursor.SkipBlanks();
  if (cursor.Sees("#\n")) return absl::OkStatus();
  return cursor.Error("only a comment may follow the closing quote");
}

absl::Status TakeVariable(TextCursor& cursor, Assignment& variable) {
  variable.line = cursor.line();
  if (cursor.rest().starts_with("export ") || cursor.rest().starts_with("export\t")) {
    cursor.Skip(std::string_view("export").size());
    cursor.SkipBlanks();
  }
  while (absl::ascii_isalnum(static_cast<unsigned char>(cursor.Peek())) || cursor.Sees("_.-")) {
    variable.key += cursor.Take();
  }
  cursor.SkipBlanks();
  if (variable.key.empty() || cursor.Peek() != '=') {
    return cursor.Error("expected NAME=value, with letters, digits and _ . - in the name");
  }
  cursor.Take();
  variable.begin = variable.end = cursor.at();
  cursor.SkipBlanks();
  if (cursor.Sees("\n") || (cursor.Sees("#") && cursor.at() > variable.begin))
    return absl::OkStatus();
  variable.begin = cursor.at();
  if (cursor.Sees("\"'")) return TakeQuotedVariable(cursor, variable);
  std::string_view value = cursor.rest_of_line();
  value = value.substr(0, std::min(value.find(" #"), value.find("\t#")));
  variable.value = value.substr(0, value.find_last_not_of(" \t\f") + 1);
  variable.end = variable.begin + variable.value.size();
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<AssignmentSection>> ScanProperties(std::string_view text) {
  std::vector<AssignmentSection> sections(1);
  for (TextCursor cursor(text); !cursor.done(); cursor.SkipLine()) {
    if (IsSectionSeparator(cursor.rest_of_line())) {
      sections.back().end = cursor.at();
      sections.emplace_back();
    }
    Assignment property{.line_begin = cursor.at()};
    SkipPropertyBlanks(cursor);
    if (cursor.Sees("#!\n")) continue;
    absl::Status status = TakeProperty(cursor, sections.back().assignments.emplace_back(property));
    if (!status.ok()) return status;
  }
  sections.back().end = text.size();
  return sections;
}

absl::StatusOr<std::vector<AssignmentSection>> ScanEnv(std::string_view text) {
  std::vector<AssignmentSection> sections(1);
  for (TextCursor cursor(text); !cursor.done(); cursor.SkipLine()) {
    Assignment variable{.line_begin = cursor.at()};
    cursor.SkipBlanks();
    if (cursor.Sees("#\n")) continue;
    absl::Status status = TakeVariable(cursor, sections.back().assignments.emplace_back(variable));
    if (!status.ok()) return status;
  }
  sections.back().end = text.size();
  return sections;
}

Document DocumentOf(const AssignmentSection& section) {
  std::map<std::string_view, const Assignment*> last;
  for (const Assignment& assignment : section.assignments) last[assignment.key] = &assignment;
  Document document{.value = nlohmann::json::object()};
  document.lines.Begin("", section.assignments.empty() ? 1 : section.assignments.front().line);
  for (const Assignment& first : section.assignments) {
    const Assignment& assignment = *last.at(first.key);
    if (document.value.contains(first.key)) continue;
    document.value[first.key] = assignment.value;
    document.lines.Begin(first.key, assignment.line);
    document.lines.End();
  }
  document.lines.End();
  return document;
}

absl::StatusOr<Document> ReadProperties(std::string_view text,
                                        const std::vector<std::string>& profiles) {
  const absl::StatusOr<std::vector<AssignmentSection>> sections = ScanProperties(text);
  if (!sections.ok()) return sections.status();
  std::vector<Document> documents;
  for (const AssignmentSection& section : *sections) {
    if (!section.assignments.empty()) documents.push_back(DocumentOf(section));
  }
  return MergeDocuments(std::move(documents), profiles);
}

std::string PropertyEscape(char32_t character) {
  const auto code = static_cast<std::uint32_t>(character);
  if (code < 0x10000) return fmt::format("\\u{:04x}", code);
  return PropertyEscape(0xd800 + ((code - 0x10000) >> 10)) +
         PropertyEscape(0xdc00 + (code & 0x3ff));
}

std::string WithAsciiProperties(std::string_view text) {
  const absl::StatusOr<std::vector<AssignmentSection>> sections = ScanProperties(text);
  if (!sections.ok()) return std::string(text);
  std::string ascii;
  std::size_t at = 0;
  for (const AssignmentSection& section : *sections) {
    for (const Assignment& property : section.assignments) {
      ascii += text.substr(at, property.line_begin - at);
      at = property.end;
      std::string_view rest = text.substr(property.line_begin, at - property.line_begin);
      for (bool escaped = false; !rest.empty();) {
        const char32_t c = TakeCharacter(rest);
        // A backslash before such a character has no meaning, and becomes that of the escape.
        ascii += c < 0x80 ? std::string(1, static_cast<char>(c))
                          : PropertyEscape(c).substr(escaped ? 1 : 0);
        escaped = c == '\\' && !escaped;
      }
    }
  }
  return ascii += text.substr(at);
}

absl::StatusOr<Document> ReadEnv(std::string_view text) {
  const absl::StatusOr<std::vector<AssignmentSection>> sections = ScanEnv(text);
  if (!sections.ok()) return sections.status();
  return DocumentOf(sections->front());
}

}  // namespace conclave::config
