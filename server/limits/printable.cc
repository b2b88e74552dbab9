#include "server/limits/printable.h"

#include <cstdint>

#include "base/utf8.h"

namespace conclave::server {
namespace {

uint8_t ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

// Of a character that is whole and beyond ASCII.
bool SteersTheReader(std::string_view character) {
  const uint8_t second = ByteAt(character, 1);
  if (ByteAt(character, 0) == 0xc2) return second < 0xa0;  // control characters U+0080 to U+009F
  if (ByteAt(character, 0) != 0xe2) return false;
  const uint8_t third = ByteAt(character, 2);
  return (second == 0x80 && third >= 0xa8 && third <= 0xae) ||  // U+2028 to U+202E
         (second == 0x81 && third >= 0xa6 && third <= 0xa9);    // U+2066 to U+2069
}

}  // namespace

bool IsPrintable(std::string_view bytes) {
  for (size_t at = 0; at < bytes.size();) {
    const uint8_t first = ByteAt(bytes, at);
    if (first < 0x20 || first == 0x7f) return false;
    const size_t size = FirstCharacterSize(bytes.substr(at));
    if (size == 0 || (size > 1 && SteersTheReader(bytes.substr(at, size)))) return false;
    at += size;
  }
  return true;
}

}  // namespace conclave::server
