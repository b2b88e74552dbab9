// Validates UTF-8 as RFC 3629 defines it: no overlong forms, no surrogates, and nothing above
// U+10FFFF. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace conclave {

// Returns the size of the first character, or 0 if `bytes` does not begin with a valid one.
inline size_t FirstCharacterSize(std::string_view bytes) {
  if (bytes.empty()) return 0;
  const auto byte = [bytes](size_t at) { return static_cast<uint8_t>(bytes[at]); };
  const uint8_t first = byte(0);
  if (first < 0x80) return 1;
  const size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || bytes.size() < size) return 0;
  // The second byte reveals overlong forms, surrogates and values above U+10FFFF.
  const uint8_t least = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  const uint8_t most = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (byte(1) < least || byte(1) > most) return 0;
  for (size_t i = 2; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }
  return size;
}

// Returns the size of the longest valid prefix.
inline size_t Utf8PrefixSize(std::string_view bytes) {
  size_t at = 0;
  while (const size_t size = FirstCharacterSize(bytes.substr(at))) at += size;
  return at;
}

// Returns true if all of `bytes` is valid. NUL is a valid character.
inline bool IsUtf8(std::string_view bytes) { return Utf8PrefixSize(bytes) == bytes.size(); }

}  // namespace conclave
