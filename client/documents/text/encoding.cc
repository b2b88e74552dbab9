#include "client/documents/text/encoding.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "absl/status/statusor.h"
#include "base/utf8.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"
#include "client/documents/text/key_values.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr char32_t kSurrogates = 0xd800;
constexpr char32_t kLowSurrogates = 0xdc00;
constexpr char32_t kAfterSurrogates = 0xe000;
constexpr char32_t kAfterLast = 0x110000;

std::uint8_t ByteAt(std::string_view bytes, std::size_t at) {
  return static_cast<std::uint8_t>(bytes[at]);
}

// The text of UTF-16 or UTF-32. InvalidArgument names the line of what is none.
absl::StatusOr<std::string> Decoded(std::string_view bytes, const Encoding& encoding) {
  std::string text;
  const auto fault = [&](std::string_view what) {
    return FaultAt(
        text, text.size(),
        fmt::format("the file looks like {}, but {}: save it as UTF-8", encoding.name, what));
  };
  const auto unit_at = [&](std::size_t at) {
    char32_t unit = 0;
    for (std::size_t i = 0; i < encoding.unit; ++i) {
      unit = unit << 8 | ByteAt(bytes, at + (encoding.big_endian ? i : encoding.unit - 1 - i));
    }
    return unit;
  };
  std::size_t at = 0;
  for (; at + encoding.unit <= bytes.size(); at += encoding.unit) {
    char32_t character = unit_at(at);
    const bool pair = encoding.unit == 2 && character >= kSurrogates &&
                      character < kLowSurrogates && at + 4 <= bytes.size();
    if (pair) {
      const char32_t low = unit_at(at + 2);
      if (low >= kLowSurrogates && low < kAfterSurrogates) {
        character = 0x10000 + ((character - kSurrogates) << 10) + (low - kLowSurrogates);
        at += 2;
      }
    }
    if (character >= kSurrogates && character < kAfterSurrogates) {
      return fault("half of a character stands alone here");
    }
    if (character >= kAfterLast || character == 0) return fault("there is no character here");
    AppendUtf8(text, character);
  }
  if (at != bytes.size()) return fault("ends within a character");
  return text;
}

// Excludes the bytes 0x80 to 0x9f, which only other encodings use for printable characters.
bool IsLatin1(std::string_view bytes) {
  return std::ranges::none_of(
      bytes, [](char c) { return c == '\0' || (static_cast<std::uint8_t>(c) & 0xe0) == 0x80; });
}

}  // namespace

Encoding EncodingOf(std::string_view bytes) {
  constexpr Encoding kWide = {.name = "UTF-32", .unit = 4};
  constexpr Encoding kNarrow = {.name = "UTF-16", .unit = 2};
  const auto with = [](Encoding encoding, bool big_endian, std::size_t mark_size) {
    encoding.big_endian = big_endian;
    encoding.mark_size = mark_size;
    return encoding;
  };
  using std::string_view_literals::operator""sv;
  constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
  std::size_t marks = 0;  // of files that were joined there may be several
  while (bytes.substr(marks).starts_with(kUtf8Mark)) marks += kUtf8Mark.size();
  if (marks > 0) return with({}, false, marks);
  if (bytes.starts_with("\xff\xfe\0\0"sv)) return with(kWide, false, 4);
  if (bytes.starts_with("\0\0\xfe\xff"sv)) return with(kWide, true, 4);
  if (bytes.starts_with("\xff\xfe")) return with(kNarrow, false, 2);
  if (bytes.starts_with("\xfe\xff")) return with(kNarrow, true, 2);
  // Where the zeros of the first character are.
  std::array<bool, 4> zero = {};
  const std::size_t known = std::min(bytes.size(), zero.size());
  for (std::size_t i = 0; i < known; ++i) zero[i] = bytes[i] == '\0';
  if (known == 4 && zero == std::array{false, true, true, true}) return with(kWide, false, 0);
  if (known == 4 && zero == std::array{true, true, true, false}) return with(kWide, true, 0);
  if (known >= 2 && !zero[0] && zero[1]) return with(kNarrow, false, 0);
  if (known >= 2 && zero[0] && !zero[1]) return with(kNarrow, true, 0);
  return {};
}

void AppendUtf8(std::string& to, char32_t character) {
  const auto tail = [&](int shift) { to += static_cast<char>(0x80 | (character >> shift & 0x3f)); };
  if (character < 0x80) {
    to += static_cast<char>(character);
  } else if (character < 0x800) {
    to += static_cast<char>(0xc0 | character >> 6);
    tail(0);
  } else if (character < 0x10000) {
    to += static_cast<char>(0xe0 | character >> 12);
    tail(6);
    tail(0);
  } else {
    to += static_cast<char>(0xf0 | character >> 18);
    tail(12);
    tail(6);
    tail(0);
  }
}

char32_t TakeCharacter(std::string_view& text) {
  const std::size_t size = FirstCharacterSize(text);
  char32_t character = ByteAt(text, 0);
  if (size > 1) character &= 0x7fU >> size;
  for (std::size_t i = 1; i < size; ++i) character = character << 6 | (ByteAt(text, i) & 0x3f);
  text.remove_prefix(std::max<std::size_t>(size, 1));
  return size == 0 ? kNoCharacter : character;
}

absl::Status CheckUtf8(std::string_view text) {
  std::string_view rest = text;
  while (!rest.empty()) {
    const std::size_t at = text.size() - rest.size();
    const char32_t character = TakeCharacter(rest);
    if (character == 0) {
      return FaultAt(text, at, "here is a NUL byte, which no text has: save it as UTF-8");
    }
    if (character == kNoCharacter) {
      return FaultAt(text, at,
                     fmt::format("the byte 0x{:02X} is not UTF-8; perhaps the text is in another "
                                 "encoding, such as Windows-1252: save it as UTF-8",
                                 ByteAt(text, at)));
    }
  }
  return absl::OkStatus();
}

// A CR that no LF follows ends a line, as on old Macs. Any number of them before an LF is one end:
// programs that convert a converted file leave two.
std::string WithLineFeeds(std::string_view text) {
  std::string lines;
  lines.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\r') {
      lines += text[at];
      continue;
    }
    const std::size_t end = std::min(text.find_first_not_of('\r', at), text.size());
    const bool before_feed = end < text.size() && text[end] == '\n';
    if (!before_feed) lines.append(end - at, '\n');
    at = end - 1;
  }
  return lines;
}

absl::StatusOr<std::string> DecodeUnicode(std::string_view bytes) {
  const Encoding encoding = EncodingOf(bytes);
  bytes.remove_prefix(encoding.mark_size);
  if (encoding.unit > 1) return Decoded(bytes, encoding);
  return std::string(bytes);
}

absl::StatusOr<std::string> TextOfFile(std::string_view bytes, std::string_view format) {
  absl::StatusOr<std::string> decoded = DecodeUnicode(bytes);
  if (!decoded.ok()) return decoded;
  std::string text = *std::move(decoded);
  if (const absl::Status status = CheckUtf8(text); !status.ok()) {
    const bool has_mark = text.size() != bytes.size();
    if (format != kPropertiesFormat || has_mark || !IsLatin1(bytes)) return status;
    text.clear();
    for (const char byte : bytes) AppendUtf8(text, static_cast<std::uint8_t>(byte));
    // The store does not record the encoding, and Java reads escapes the same in every encoding.
    return WithAsciiProperties(WithLineFeeds(text));
  }
  return format == kTextFormat ? text : WithLineFeeds(text);
}

}  // namespace conclave::config
