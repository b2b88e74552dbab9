// Which encoding a text has, and how it becomes UTF-8 with lines that end in one way. Pure
// functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace conclave::config {

inline constexpr std::string_view kUtf8 = "UTF-8";

struct Encoding {
  std::string_view name = kUtf8;
  std::size_t unit = 1;  // bytes
  bool big_endian = false;
  std::size_t mark_size = 0;  // of the byte-order mark that the text begins with
};

// By its byte-order mark; without one by its first character, which is an ASCII one in every
// document. UTF-8 if neither tells.
Encoding EncodingOf(std::string_view bytes);

// Removes the byte-order mark, and converts UTF-16 and UTF-32 to UTF-8. Returns other bytes as they
// are, without validating them. InvalidArgument names the line of malformed UTF-16 or UTF-32.
absl::StatusOr<std::string> DecodeUnicode(std::string_view bytes);

// InvalidArgument names the first byte that is not UTF-8, or a NUL.
absl::Status CheckUtf8(std::string_view text);

// Ends each line with LF alone.
std::string WithLineFeeds(std::string_view text);

// Adds a character to a text in UTF-8.
void AppendUtf8(std::string& to, char32_t character);

// Takes a character from the front of a text in UTF-8; kNoCharacter, and one byte, if there is
// none.
inline constexpr char32_t kNoCharacter = 0xffffffff;
char32_t TakeCharacter(std::string_view& text);

}  // namespace conclave::config
