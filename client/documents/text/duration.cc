#include "client/documents/text/duration.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <utility>

#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::array<std::pair<std::string_view, int64_t>, 7> kNanosecondsPerUnit = {
    {{"ns", 1},
     {"us", 1'000},
     {"\u00b5s", 1'000},
     {"ms", 1'000'000},
     {"s", 1'000'000'000},
     {"m", 60'000'000'000},
     {"h", 3'600'000'000'000}}};
constexpr __int128 kNanosecondsMax = std::numeric_limits<int64_t>::max();

std::string_view TakePrefix(std::string_view& text, size_t size) {
  const std::string_view prefix = text.substr(0, size);
  text.remove_prefix(prefix.size());
  return prefix;
}

std::string_view TakeDigits(std::string_view& text) {
  return TakePrefix(text, text.find_first_not_of("0123456789"));
}

// Returns more than kNanosecondsMax for a number that exceeds it.
__int128 SaturatedValue(std::string_view digits) {
  __int128 value = 0;
  for (const char digit : digits) value = std::min(value * 10 + (digit - '0'), kNanosecondsMax + 1);
  return value;
}

// Removes a term such as "1.5h" from the front of `text`, and returns its nanoseconds.
absl::StatusOr<__int128> TakeDurationTerm(std::string_view& text) {
  const std::string_view whole = TakeDigits(text);
  std::string_view fraction;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    fraction = TakeDigits(text).substr(0, 18);
  }
  if (whole.empty() && fraction.empty()) {
    return absl::InvalidArgumentError("expected a duration such as 30s, 5m or 1h30m");
  }
  const std::string_view unit = TakePrefix(text, text.find_first_of("0123456789."));
  if (unit.empty()) return absl::InvalidArgumentError("the duration needs a unit, such as s or m");
  for (const auto& [name, nanoseconds] : kNanosecondsPerUnit) {
    if (name != unit) continue;
    __int128 part = SaturatedValue(fraction) * nanoseconds;
    for (size_t place = 0; place < fraction.size(); ++place) part /= 10;
    return SaturatedValue(whole) * nanoseconds + part;
  }
  return absl::InvalidArgumentError(
      fmt::format("unknown unit \"{}\"; use ns, us, ms, s, m or h", Escaped(unit)));
}

}  // namespace

absl::StatusOr<std::chrono::nanoseconds> ParseGoDuration(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  if (text == "0") return std::chrono::nanoseconds(0);
  __int128 total = 0;
  do {
    const absl::StatusOr<__int128> term = TakeDurationTerm(text);
    if (!term.ok()) return term.status();
    total += *term;
    if (total > kNanosecondsMax) return absl::InvalidArgumentError("the duration is out of range");
  } while (!text.empty());
  return std::chrono::nanoseconds(static_cast<int64_t>(negative ? -total : total));
}

}  // namespace conclave::config
