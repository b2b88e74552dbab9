#include "client/documents/flags/json_logic.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string_view>
#include <variant>

namespace conclave::flags {
namespace {

constexpr double kNoNumber = std::numeric_limits<double>::quiet_NaN();
constexpr std::string_view kBlanks = " \t\r\n\f\v";

bool IsComposite(const FlagValue& value) {
  return value.As<FlagValue::List>() != nullptr || value.As<FlagValue::Structure>() != nullptr;
}

// JavaScript reads blanks around a number, and nothing as 0.
double NumberIn(std::string_view text) {
  const size_t first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return 0;
  text = text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
  if (text.front() == '+') text.remove_prefix(1);
  if (text.empty() || text.find_first_not_of("0123456789.eE+-") != std::string_view::npos) {
    return kNoNumber;
  }
  double number = 0;
  const char* const end = text.data() + text.size();
  const auto [last, error] = std::from_chars(text.data(), end, number);
  return last == end && error == std::errc() ? number : kNoNumber;
}

bool StartsCharacter(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) != 0x80; }

// Returns the offset of a character, or the size of the text if it has too few.
size_t OffsetOfCharacter(std::string_view text, size_t index) {
  for (size_t offset = 0; offset < text.size(); ++offset) {
    if (StartsCharacter(text[offset]) && index-- == 0) return offset;
  }
  return text.size();
}

std::partial_ordering CompareNumbers(const FlagValue& a, const FlagValue& b) {
  const auto* const left = a.As<std::int64_t>();
  const auto* const right = b.As<std::int64_t>();
  if (left != nullptr && right != nullptr) return *left <=> *right;  // a double would round them
  return NumberOf(a) <=> NumberOf(b);
}

std::string NumberText(double number) {
  if (!std::isfinite(number))
    return std::isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity";
  const double size = std::abs(number);
  const bool is_plain = size == 0 || (size >= 1e-6 && size < 1e21);
  char digits[64];
  const auto end =
      std::to_chars(digits, digits + sizeof digits, number + 0.0,  // -0 is "0"
                    is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  return std::string(digits, end.ptr);
}

}  // namespace

bool IsNumber(const FlagValue& value) {
  return value.As<std::int64_t>() != nullptr || value.As<double>() != nullptr;
}

double NumberOf(const FlagValue& value) {
  if (value.IsNull()) return 0;
  if (const auto* boolean = value.As<bool>()) return *boolean ? 1 : 0;
  if (const auto* integer = value.As<std::int64_t>()) return static_cast<double>(*integer);
  if (const auto* number = value.As<double>()) return *number;
  if (const auto* text = value.As<std::string>()) return NumberIn(*text);
  return NumberIn(TextOf(value));
}

double LeadingNumberOf(const FlagValue& value) {
  if (IsNumber(value)) return NumberOf(value);
  const std::string whole = TextOf(value);
  std::string_view text = whole;
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  text = text.substr(0, text.find_first_not_of("0123456789.eE+-"));
  double number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  return parsed.ec == std::errc() ? number : kNoNumber;
}

FlagValue NumberValue(double number) {
  constexpr double kExactMax = 9007199254740992;  // 2^53
  if (number != std::trunc(number) || std::abs(number) > kExactMax) return number;
  return static_cast<std::int64_t>(number);
}

std::string_view Substring(std::string_view text, double start, double length) {
  const auto whole = [](double number) { return std::isnan(number) ? 0 : std::trunc(number); };
  const auto size = static_cast<double>(std::ranges::count_if(text, StartsCharacter));
  const double first = std::clamp(whole(start) + (whole(start) < 0 ? size : 0), 0.0, size);
  const double rest = size - first;
  const double count = std::clamp(whole(length < 0 ? rest + length : length), 0.0, rest);
  text.remove_prefix(OffsetOfCharacter(text, static_cast<size_t>(first)));
  return text.substr(0, OffsetOfCharacter(text, static_cast<size_t>(count)));
}

bool IsTruthy(const FlagValue& value) {
  if (const auto* text = value.As<std::string>()) return !text->empty();
  if (const auto* list = value.As<FlagValue::List>()) return !list->empty();
  if (value.As<FlagValue::Structure>() != nullptr) return true;
  const double number = NumberOf(value);
  return number != 0 && !std::isnan(number);
}

bool AreLooselyEqual(const FlagValue& a, const FlagValue& b) {
  if (a.IsNull() || b.IsNull()) return a.IsNull() && b.IsNull();
  if (IsComposite(a)) return !IsComposite(b) && AreLooselyEqual(TextOf(a), b);
  if (IsComposite(b)) return AreLooselyEqual(a, TextOf(b));
  const auto* const left = a.As<std::string>();
  const auto* const right = b.As<std::string>();
  if (left != nullptr && right != nullptr) return *left == *right;
  return CompareNumbers(a, b) == 0;
}

bool AreStrictlyEqual(const FlagValue& a, const FlagValue& b) {
  if (IsNumber(a) && IsNumber(b)) return CompareNumbers(a, b) == 0;
  return !IsComposite(a) && a == b;
}

std::partial_ordering Compare(const FlagValue& a, const FlagValue& b) {
  if (IsComposite(a)) return Compare(TextOf(a), b);
  if (IsComposite(b)) return Compare(a, TextOf(b));
  const auto* const left = a.As<std::string>();
  const auto* const right = b.As<std::string>();
  if (left != nullptr && right != nullptr) return *left <=> *right;
  return CompareNumbers(a, b);
}

std::string TextOf(const FlagValue& value) {
  if (const auto* text = value.As<std::string>()) return *text;
  if (const auto* boolean = value.As<bool>()) return *boolean ? "true" : "false";
  if (const auto* integer = value.As<std::int64_t>()) return std::to_string(*integer);
  if (const auto* number = value.As<double>()) return NumberText(*number);
  if (value.As<FlagValue::Structure>() != nullptr) return "[object Object]";
  std::string all;
  if (const auto* list = value.As<FlagValue::List>()) {
    for (const FlagValue& one : *list) {
      if (&one != &list->front()) all += ',';
      all += TextOf(one);
    }
  }
  return all;
}

}  // namespace conclave::flags
