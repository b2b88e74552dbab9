// Edits JSON, with or without comments.
#include <algorithm>

#include "client/documents/text/edit/editors.h"
#include "client/documents/text/json_reader.h"

namespace conclave::config {
namespace {

std::string JsonKey(std::string_view key) { return DoubleQuoted(key) + ": "; }

std::size_t NextJsonToken(std::string_view text, std::size_t at) {
  return text.find_first_not_of(" \t\n,:", at);
}

std::size_t EndOfJsonValue(std::string_view text, std::size_t at) {
  if (text[at] != '"' && text[at] != '[' && text[at] != '{') {
    return std::min(text.find_first_of(" \t\n,]}", at), text.size());
  }
  std::size_t depth = 0;
  do {
    if (text[at] == '[' || text[at] == '{') ++depth;
    if (text[at] == ']' || text[at] == '}') --depth;
    at = text[at] == '"' ? EndOfJsonString(text, at) : at + 1;
  } while (depth > 0);
  return at;
}

// Returns the offset of the value that `step` names, or 0 after passing all items.
std::size_t FindJsonItem(std::string_view text, const std::string& step, Brackets& brackets) {
  std::size_t at = NextJsonToken(text, brackets.open + 1);
  for (std::size_t index = 0; text[at] != ']' && text[at] != '}'; ++index) {
    brackets.last_begin = at;
    if (text[brackets.open] == '{') {
      const std::string_view key = text.substr(at, EndOfJsonString(text, at) - at);
      at = NextJsonToken(text, at + key.size());
      if (nlohmann::json::parse(key) == step) return at;
    } else if (std::to_string(index) == step) {
      return at;
    }
    brackets.last_end = EndOfJsonValue(text, at);
    at = NextJsonToken(text, brackets.last_end);
  }
  return 0;
}

}  // namespace

absl::StatusOr<std::string> EditJson(std::string_view text, const ValueEdit& edit) {
  const absl::StatusOr<std::string> plain = WithoutJsonComments(text);
  if (!plain.ok()) return plain.status();
  const std::string value = OneLine(edit.value(), JsonKey, DoubleQuoted);
  std::size_t at = NextJsonToken(*plain, 0);
  for (const std::string& step : edit.path) {
    Brackets brackets{.open = at};
    at = FindJsonItem(*plain, step, brackets);
    if (at == 0)
      return WithItem(text, brackets, text[brackets.open] == '{' ? JsonKey(step) + value : value);
  }
  return Spliced(text, at, EndOfJsonValue(*plain, at), value);
}

}  // namespace conclave::config
