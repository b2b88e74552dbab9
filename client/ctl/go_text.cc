#include "client/ctl/go_text.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <stdexcept>
#include <utility>

#include "client/documents/text/duration.h"
#include "client/documents/text/encoding.h"

namespace conclave::ctl {
namespace {

struct Rune {
  char32_t value;
  std::size_t size;  // 0: the byte is no UTF-8
};

Rune RuneAt(std::string_view bytes, std::size_t at) {
  std::string_view rest = bytes.substr(at);
  const char32_t value = config::TakeCharacter(rest);
  if (value == config::kNoCharacter) return {0, 0};
  return {value, bytes.size() - at - rest.size()};
}

// Whether it can be seen: no control, format or private character, and no space but the ASCII one.
bool IsPrintable(char32_t rune) {
  static constexpr std::pair<char32_t, char32_t> kInvisible[] = {
      {0x00, 0x1F},       {0x7F, 0xA0},       {0xAD, 0xAD},     {0x0600, 0x0605}, {0x061C, 0x061C},
      {0x1680, 0x1680},   {0x180E, 0x180E},   {0x2000, 0x200F}, {0x2028, 0x202F}, {0x205F, 0x206F},
      {0x3000, 0x3000},   {0xE000, 0xF8FF},   {0xFEFF, 0xFEFF}, {0xFFF0, 0xFFFB}, {0xFFFE, 0xFFFF},
      {0xE0000, 0xE00FF}, {0xE01F0, 0x10FFFF}};
  for (const auto& [first, last] : kInvisible) {
    if (rune >= first && rune <= last) return false;
  }
  return true;
}

std::string Escaped(char32_t rune) {
  switch (rune) {
    case '\a':
      return "\\a";
    case '\b':
      return "\\b";
    case '\f':
      return "\\f";
    case '\n':
      return "\\n";
    case '\r':
      return "\\r";
    case '\t':
      return "\\t";
    case '\v':
      return "\\v";
    default:
      break;
  }
  if (rune < 0x80) return fmt::format("\\x{:02x}", static_cast<std::uint32_t>(rune));
  return rune < 0x10000 ? fmt::format("\\u{:04x}", static_cast<std::uint32_t>(rune))
                        : fmt::format("\\U{:08x}", static_cast<std::uint32_t>(rune));
}

// Seconds, or a part of them, without zeros at the end: 1500, 3 -> "1.5".
std::string Decimal(std::uint64_t value, int places) {
  std::uint64_t unit = 1;
  for (int i = 0; i < places; ++i) unit *= 10;
  std::string text = std::to_string(value / unit);
  if (value % unit == 0) return text;
  text += fmt::format(".{:0{}}", value % unit, places);
  text.erase(text.find_last_not_of('0') + 1);
  return text;
}

// `digits` is the text without a sign that from_chars does not know.
template <typename Number>
Number ParseNumber(std::string_view text, std::string_view digits, int base) {
  Number value = 0;
  const bool two_signs = text.starts_with("+-");
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), value, base);
  if (end != digits.data() + digits.size() || error == std::errc::invalid_argument || two_signs) {
    throw std::invalid_argument(base == 16 ? "expected a hexadecimal number"
                                           : "expected an integer");
  }
  if (error == std::errc::result_out_of_range)
    throw std::invalid_argument("the number is out of range");
  return value;
}

[[noreturn]] void FailSyntax() { throw std::invalid_argument("invalid syntax"); }

// Takes the escape that `rest` begins with, behind its backslash, and appends what it stands for.
void Unescape(std::string_view& rest, std::string& text) {
  static constexpr std::string_view kNames = "abfnrtv\\\"";
  static constexpr std::string_view kBytes = "\a\b\f\n\r\t\v\\\"";
  if (rest.empty()) FailSyntax();
  if (const std::size_t name = kNames.find(rest[0]); name != std::string_view::npos) {
    text += kBytes[name];
    rest.remove_prefix(1);
    return;
  }
  const char kind = rest[0];
  const bool octal = kind >= '0' && kind <= '7';
  if (!octal) rest.remove_prefix(1);
  const std::size_t size = octal ? 3 : kind == 'x' ? 2 : kind == 'u' ? 4 : kind == 'U' ? 8 : 0;
  if (size == 0 || rest.size() < size) FailSyntax();
  std::uint32_t value = 0;
  const char* const end = rest.data() + size;
  if (std::from_chars(rest.data(), end, value, octal ? 8 : 16).ptr != end) FailSyntax();
  rest.remove_prefix(size);
  if (octal || kind == 'x') {
    if (value > 0xFF) FailSyntax();
    text += static_cast<char>(value);
  } else {
    if (value > 0x10FFFF || (value >= 0xD800 && value < 0xE000)) FailSyntax();
    config::AppendUtf8(text, value);
  }
}

}  // namespace

std::int64_t ParseInt(std::string_view text, int base) {
  const std::string_view digits = text.starts_with('+') ? text.substr(1) : text;
  return ParseNumber<std::int64_t>(text, digits, base);
}

std::uint64_t ParseUint(std::string_view text, int base) {
  return ParseNumber<std::uint64_t>(text, text, base);
}

std::chrono::nanoseconds ParseDuration(std::string_view text) {
  const absl::StatusOr<std::chrono::nanoseconds> duration = config::ParseGoDuration(text);
  if (!duration.ok()) throw std::invalid_argument(std::string(duration.status().message()));
  return *duration;
}

std::int64_t ParseWholeSeconds(std::string_view text) {
  if (!text.empty() && text.find_first_not_of("+-0123456789") == std::string_view::npos) {
    return ParseInt(text, 10);
  }
  const bool has_unit = text.find_first_not_of("+-.0123456789") != std::string_view::npos;
  const std::chrono::nanoseconds duration =
      ParseDuration(std::string(text) + (has_unit ? "" : "s"));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(duration);
  if (seconds != duration) throw std::invalid_argument("expected a whole number of seconds");
  return seconds.count();
}

std::string DurationText(std::chrono::nanoseconds duration) {
  if (duration.count() < 0) return "-" + DurationText(-duration);
  const auto ns = static_cast<std::uint64_t>(duration.count());
  if (ns == 0) return "0s";
  if (ns < 1'000) return std::to_string(ns) + "ns";
  if (ns < 1'000'000) return Decimal(ns, 3) + "µs";
  if (ns < 1'000'000'000) return Decimal(ns, 6) + "ms";
  const std::uint64_t minutes = ns / 60'000'000'000;
  std::string text = Decimal(ns % 60'000'000'000, 9) + "s";
  if (minutes > 0) text = fmt::format("{}m{}", minutes % 60, text);
  if (minutes >= 60) text = fmt::format("{}h{}", minutes / 60, text);
  return text;
}

std::string Quoted(std::string_view bytes) {
  std::string text = "\"";
  for (std::size_t at = 0; at < bytes.size();) {
    const Rune rune = RuneAt(bytes, at);
    if (rune.size == 0) {
      text += fmt::format("\\x{:02x}", static_cast<unsigned char>(bytes[at++]));
      continue;
    }
    if (rune.value == '"' || rune.value == '\\') {
      text += '\\';
      text += bytes[at];
    } else if (IsPrintable(rune.value)) {
      text += bytes.substr(at, rune.size);
    } else {
      text += Escaped(rune.value);
    }
    at += rune.size;
  }
  return text + '"';
}

std::string VisibleJson(std::string_view json) {
  std::string text;
  for (std::size_t at = 0; at < json.size();) {
    const Rune rune = RuneAt(json, at);
    const std::uint32_t value = rune.size == 0 ? 0xFFFDU : static_cast<std::uint32_t>(rune.value);
    if (rune.size != 0 && (IsPrintable(rune.value) || value == '\n')) {
      text += json.substr(at, rune.size);
    } else if (value < 0x10000) {
      text += fmt::format("\\u{:04x}", value);
    } else {  // a surrogate pair
      text += fmt::format("\\u{:04x}\\u{:04x}", 0xD800 + ((value - 0x10000) >> 10),
                          0xDC00 + (value & 0x3FF));
    }
    at += rune.size == 0 ? 1 : rune.size;
  }
  return text;
}

std::string Unquoted(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') FailSyntax();
  std::string_view rest = text.substr(1, text.size() - 2);
  std::string bytes;
  while (!rest.empty()) {
    const char next = rest[0];
    if (next == '"' || next == '\n') FailSyntax();
    rest.remove_prefix(1);
    if (next == '\\') {
      Unescape(rest, bytes);
    } else {
      bytes += next;
    }
  }
  return bytes;
}

std::string SizeText(std::uint64_t bytes) {
  static constexpr std::array<std::string_view, 7> kUnits{"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return fmt::format("{} B", bytes);
  std::size_t unit = 0;
  double scaled = static_cast<double>(bytes);
  for (std::uint64_t rest = bytes; rest >= 1000; rest /= 1000) {
    scaled /= 1000;
    ++unit;
  }
  scaled = std::floor(scaled * 10 + 0.5) / 10;
  return scaled < 10 ? fmt::format("{:.1f} {}", scaled, kUnits[unit])
                     : fmt::format("{:.0f} {}", scaled, kUnits[unit]);
}

}  // namespace conclave::ctl
