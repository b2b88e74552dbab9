#include "client/documents/schema/values.h"

#include <charconv>
#include <cmath>
#include <functional>
#include <limits>
#include <string_view>

namespace conclave::config {
namespace {

using nlohmann::json;

__extension__ using Wide = unsigned __int128;

// Values nest no deeper when they are read from texts; others must not exhaust the stack.
constexpr int kValuesMax = 512;

std::uint64_t Mixed(std::uint64_t hash, std::uint64_t more) {
  hash = (hash ^ more) * 0x9e3779b97f4a7c15u;
  return hash ^ hash >> 32;
}

long double Exact(const json& number) {
  static_assert(std::numeric_limits<long double>::digits >= 64, "integers would be rounded");
  if (number.is_number_unsigned()) return number.get<std::uint64_t>();
  if (number.is_number_integer()) return number.get<std::int64_t>();
  return number.get<double>();
}

std::uint64_t HashWithin(const json& value, Steps* steps, int nesting) {
  steps->Spend(1);
  if (nesting == kValuesMax) steps->SpendAll();
  if (steps->spent()) return 0;
  if (value.is_number()) return Mixed(1, std::hash<long double>()(Exact(value)));
  if (value.is_string()) {
    const auto& text = value.get_ref<const std::string&>();
    steps->Spend(text.size() / 64);
    return Mixed(2, std::hash<std::string_view>()(text));
  }
  if (value.is_boolean()) return value.get<bool>() ? 3 : 4;
  std::uint64_t hash = Mixed(static_cast<std::uint64_t>(value.type()), value.size());
  if (value.is_array()) {
    for (const json& item : value) hash = Mixed(hash, HashWithin(item, steps, nesting + 1));
  } else if (value.is_object()) {
    for (const auto& [key, member] : value.get_ref<const json::object_t&>()) {
      steps->Spend(key.size() / 64);
      hash = Mixed(hash, std::hash<std::string_view>()(key));
      hash = Mixed(hash, HashWithin(member, steps, nesting + 1));
    }
  }
  return hash;
}

bool EqualWithin(const json& a, const json& b, Steps* steps, int nesting) {
  steps->Spend(1);
  if (nesting == kValuesMax) steps->SpendAll();
  if (steps->spent()) return false;
  if (a.is_number() && b.is_number()) return CompareNumbers(a, b) == 0;
  if (a.type() != b.type() || a.size() != b.size()) return false;
  if (a.is_array()) {
    for (std::size_t i = 0; i < a.size(); ++i) {
      if (!EqualWithin(a[i], b[i], steps, nesting + 1)) return false;
    }
    return true;
  }
  if (a.is_object()) {
    const auto& members = b.get_ref<const json::object_t&>();
    auto other = members.begin();
    for (const auto& [key, member] : a.get_ref<const json::object_t&>()) {
      if (key != other->first || !EqualWithin(member, other->second, steps, nesting + 1)) {
        return false;
      }
      ++other;
    }
    return true;
  }
  if (a.is_string()) steps->Spend(a.get_ref<const std::string&>().size() / 64);
  return a == b;
}

// digits * 10^exponent
struct Decimal {
  std::uint64_t digits = 0;
  int exponent = 0;
};

Decimal DecimalOf(const json& number) {
  if (number.is_number_unsigned()) return {.digits = number.get<std::uint64_t>()};
  if (number.is_number_integer()) {
    const auto value = number.get<std::int64_t>();
    return {.digits =
                value < 0 ? -static_cast<std::uint64_t>(value) : static_cast<std::uint64_t>(value)};
  }
  // The shortest that reads as this number: "1.25e-07".
  char text[32];
  const char* const end = std::to_chars(text, text + sizeof(text), std::abs(number.get<double>()),
                                        std::chars_format::scientific)
                              .ptr;
  Decimal decimal;
  const char* at = text;
  bool is_part = false;
  for (; at != end && *at != 'e'; ++at) {
    if (*at == '.') {
      is_part = true;
      continue;
    }
    decimal.digits = 10 * decimal.digits + static_cast<std::uint64_t>(*at - '0');
    if (is_part) --decimal.exponent;
  }
  int exponent = 0;
  if (at != end) std::from_chars(at[1] == '+' ? at + 2 : at + 1, end, exponent);
  decimal.exponent += exponent;
  return decimal;
}

}  // namespace

std::uint64_t HashOf(const json& value, Steps* steps) { return HashWithin(value, steps, 0); }

bool AreEqual(const json& a, const json& b, Steps* steps) { return EqualWithin(a, b, steps, 0); }

int CompareNumbers(const json& a, const json& b) {
  const long double left = Exact(a);
  const long double right = Exact(b);
  return (left > right ? 1 : 0) - (left < right ? 1 : 0);
}

bool IsInteger(const json& value) {
  if (!value.is_number_float()) return value.is_number();
  const auto number = value.get<double>();
  return std::isfinite(number) && std::trunc(number) == number;
}

bool IsMultipleOf(const json& number, const json& divisor) {
  const Decimal of = DecimalOf(number);
  const Decimal by = DecimalOf(divisor);
  if (of.digits == 0) return true;
  Wide part = by.digits;
  int shift = of.exponent - by.exponent;
  for (; shift < 0; ++shift) {
    part *= 10;
    if (part > of.digits) return false;
  }
  Wide rest = of.digits % part;
  for (; shift > 0 && rest != 0; --shift) rest = rest * 10 % part;
  return rest == 0;
}

}  // namespace conclave::config
