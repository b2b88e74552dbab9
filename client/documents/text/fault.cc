#include "client/documents/text/fault.h"

#include <algorithm>
#include <cstdint>

#include "client/documents/text/encoding.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kShownMax = 60;  // characters

// Control characters, and those that change the order or the shape of the text around them.
bool IsUnseen(char32_t character) {
  return character < 0x20 || (character >= 0x7f && character < 0xa0) || character == 0xad ||
         (character >= 0x200b && character <= 0x200f) ||
         (character >= 0x2028 && character <= 0x202e) ||
         (character >= 0x2060 && character <= 0x206f) || character == 0xfeff;
}

// Takes a character from the front of the text.
std::string TakeEscaped(std::string_view& text) {
  const auto byte = static_cast<unsigned char>(text.front());
  const std::string_view all = text;
  const char32_t character = TakeCharacter(text);
  if (character == kNoCharacter) return fmt::format("\\x{:02x}", byte);
  if (character == '\n') return "\\n";
  if (character == '\t') return "\\t";
  if (IsUnseen(character)) {
    return fmt::format("\\u{:04x}", static_cast<std::uint32_t>(character));
  }
  return std::string(all.substr(0, all.size() - text.size()));
}

}  // namespace

absl::Status FaultAt(std::string_view text, std::size_t offset, std::string_view message) {
  const std::string_view before = text.substr(0, offset);
  const auto line = 1 + std::count(before.begin(), before.end(), '\n');
  const std::string_view last = before.substr(before.rfind('\n') + 1);
  const auto column = 1 + std::count_if(last.begin(), last.end(), [](char c) {
                        return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
                      });
  return absl::InvalidArgumentError(fmt::format("line {}, column {}: {}", line, column, message));
}

std::string Escaped(std::string_view text) {
  std::string escaped;
  while (!text.empty()) escaped += TakeEscaped(text);
  return escaped;
}

std::string Quoted(std::string_view text) {
  std::string quoted = "\"";
  for (std::size_t shown = 0; !text.empty(); ++shown) {
    if (shown == kShownMax) return quoted + "\"...";
    if (text[0] == '"' || text[0] == '\\') quoted += '\\';
    quoted += TakeEscaped(text);
  }
  return quoted + '"';
}

std::string Shown(const nlohmann::json& value) {
  if (value.is_string()) return Quoted(value.get_ref<const std::string&>());
  if (value.is_object()) return value.empty() ? "an empty object" : "an object";
  if (value.is_array()) return value.empty() ? "an empty list" : "a list";
  return value.dump();
}

}  // namespace conclave::config
