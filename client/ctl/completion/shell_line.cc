#include "client/ctl/completion/shell_line.h"

#include <cctype>
#include <utility>

namespace conclave::ctl {
namespace {

bool IsSpace(char c) { return c == ' ' || c == '\t' || c == '\n'; }

bool IsAssignment(std::string_view word) {
  const std::size_t equals = word.find('=');
  if (equals == std::string_view::npos || equals == 0) return false;
  for (const char c : word.substr(0, equals)) {
    if (std::isalnum(static_cast<unsigned char>(c)) == 0 && c != '_') return false;
  }
  return true;
}

// Reads one character of a word that is written with quotes, and moves `at` behind it.
void TakeCharacter(std::string_view written, std::size_t& at, ShellText& into) {
  const char c = written[at++];
  if (into.quote != 0 && c == into.quote) {
    into.quote = 0;
  } else if (into.quote == 0 && (c == '\'' || c == '"')) {
    into.quote = c;
  } else if (c == '\\' && into.quote != '\'' && at < written.size()) {
    const char next = written[at];
    const bool kept =
        into.quote == '"' && std::string_view("\"\\$`").find(next) == std::string::npos;
    if (kept) into.text += c;
    into.text += next;
    ++at;
  } else if (c != '\\' || into.quote == '\'') {
    into.text += c;
  }
}

}  // namespace

ShellText ShellUnquoted(std::string_view written) {
  ShellText text;
  for (std::size_t at = 0; at < written.size();) TakeCharacter(written, at, text);
  return text;
}

ShellLine CutLine(std::string_view line) {
  ShellLine cut;
  std::size_t at = 0;
  while (true) {
    while (at < line.size() && IsSpace(line[at])) ++at;
    const std::size_t begin = at;
    ShellText word;
    while (at < line.size() && (word.quote != 0 || !IsSpace(line[at]))) {
      TakeCharacter(line, at, word);
    }
    if (at == line.size()) {
      cut.last = word.text;
      cut.last_written = line.substr(begin);
      return cut;
    }
    if (!cut.words.empty() || !IsAssignment(word.text)) cut.words.push_back(std::move(word.text));
  }
}

std::string QuotedFor(char quote, std::string_view text) {
  std::string quoted;
  for (const char c : text) {
    const bool plain = static_cast<unsigned char>(c) >= 0x80 ||
                       std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                       std::string_view("_./:=@%+,-").find(c) != std::string_view::npos;
    if (quote == '\'') {
      quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
    } else if (quote == '"') {
      // Between double quotes a shell may take ! for its history, and a backslash does not help.
      if (c == '!') {
        quoted += "\"'!'\"";
        continue;
      }
      if (std::string_view("\"\\$`").find(c) != std::string_view::npos) quoted += '\\';
      quoted += c;
    } else {
      if (!plain) quoted += '\\';
      quoted += c;
    }
  }
  return quoted;
}

}  // namespace conclave::ctl
