#include "client/documents/text/edit/editors.h"

#include <algorithm>
#include <cstdint>

#include "client/documents/text/encoding.h"
#include "client/documents/text/toml_reader.h"
#include "fmt/format.h"

namespace conclave::config {

const nlohmann::json& ValueEdit::At(std::size_t steps) const {
  const nlohmann::json* part = &after;
  for (std::size_t i = 0; i < steps; ++i) {
    part = part->is_array() ? &part->at(std::stoul(path[i])) : &part->at(path[i]);
  }
  return *part;
}

std::string Spliced(std::string_view text, std::size_t begin, std::size_t end,
                    std::string_view part) {
  return fmt::format("{}{}{}", text.substr(0, begin), part, text.substr(end));
}

std::size_t LineBegin(std::string_view text, std::size_t at) {
  return text.substr(0, at).rfind('\n') + 1;
}

std::size_t LineEnd(std::string_view text, std::size_t at) {
  return std::min(text.find('\n', at), text.size());
}

std::string DoubleQuoted(std::string_view text) {
  constexpr std::u32string_view kShort = U"\"\\\n\r\t";
  std::string quoted = "\"";
  while (!text.empty()) {
    const char32_t c = TakeCharacter(text);
    if (const std::size_t known = kShort.find(c); known != std::u32string_view::npos) {
      quoted += {'\\', "\"\\nrt"[known]};
    } else if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x2028 || c == 0x2029 || c == 0xfeff ||
               c == 0xfffe || c == 0xffff) {
      quoted += fmt::format("\\u{:04x}", static_cast<std::uint32_t>(c));
    } else {
      AppendUtf8(quoted, c);
    }
  }
  return quoted + '"';
}

bool NeedsNoEscapes(std::string text, std::string_view allowed) {
  std::erase_if(text, [&](char c) { return allowed.find(c) != std::string_view::npos; });
  return DoubleQuoted(text).size() == text.size() + 2;
}

std::string WithDecimalPoint(std::string_view number) {
  const std::size_t end = number.find_first_not_of("-0123456789");
  if (end == 0 || end == std::string_view::npos || number[end] != 'e') return std::string(number);
  return Spliced(number, end, end, ".0");
}

std::size_t EndOfTomlItem(std::string_view text, std::size_t at) {
  std::size_t end = at;
  for (std::size_t depth = 0; at < text.size();) {
    const char c = text[at];
    if (depth == 0 && std::string_view(",]}#\n").find(c) != std::string_view::npos) break;
    if (c == '[' || c == '{') ++depth;
    if (c == ']' || c == '}') --depth;
    at = EndOfTomlToken(text, at);
    if (c != ' ' && c != '\t') end = at;
  }
  return end;
}

std::string OneLine(const nlohmann::json& value, StringWriter key, StringWriter string) {
  if (value.is_string()) return string(value.get_ref<const std::string&>());
  if (!value.is_structured()) return WithDecimalPoint(value.dump());
  std::string items;
  for (auto item = value.begin(); item != value.end(); ++item) {
    if (!items.empty()) items += ", ";
    if (value.is_object()) items += key(item.key());
    items += OneLine(*item, key, string);
  }
  return value.is_object() ? "{" + items + "}" : "[" + items + "]";
}

std::string WithItem(std::string_view text, const Brackets& brackets, std::string_view item) {
  const std::size_t end = brackets.last_end;
  if (end == 0) return Spliced(text, brackets.open + 1, brackets.open + 1, item);
  const std::size_t line = LineBegin(text, brackets.last_begin);
  const std::string_view indent = text.substr(line, brackets.last_begin - line);
  if (indent.find_first_not_of(" \t") != std::string_view::npos) {
    return Spliced(text, end, end, fmt::format(", {}", item));
  }
  // A comment after the last item stays with it.
  const std::string_view rest = text.substr(end, LineEnd(text, end) - end);
  const std::string_view tail = rest.substr(std::min(rest.find_first_not_of(" \t,"), rest.size()));
  const bool is_comment = tail.starts_with('#') || tail.starts_with("//") ||
                          (tail.starts_with("/*") && tail.find("*/") == tail.size() - 2);
  if (!tail.empty() && !is_comment)
    return Spliced(text, end, end, fmt::format(",\n{}{}", indent, item));
  const bool has_comma = rest.find(',') < rest.size() - tail.size();
  return Spliced(
      text, end, end + rest.size(),
      fmt::format("{}{}\n{}{}{}", has_comma ? "" : ",", rest, indent, item, has_comma ? "," : ""));
}

}  // namespace conclave::config
