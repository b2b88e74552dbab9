#include "server/limits/quota_text.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <system_error>

#include "fmt/format.h"

namespace conclave::server {
namespace {

constexpr uint64_t kRequestsMax = 1'000'000'000;
constexpr uint64_t kBytesMin = 1024;
constexpr uint64_t kBytesMax = uint64_t{1} << 40;
constexpr uint64_t kSecondsMax = 86'400;

struct Unit {
  std::string_view name;
  uint64_t factor;
};

constexpr Unit kTimes[] = {{"s", 1},       {"sec", 1},         {"second", 1},
                           {"min", 60},    {"minute", 60},     {"h", 3600},
                           {"hour", 3600}, {"d", kSecondsMax}, {"day", kSecondsMax}};
constexpr Unit kSizes[] = {{"", 1},          {"B", 1},         {"kB", 1000},
                           {"KB", 1000},     {"MB", 1000'000}, {"GB", 1000'000'000},
                           {"KiB", 1 << 10}, {"Ki", 1 << 10},  {"MiB", 1 << 20},
                           {"Mi", 1 << 20},  {"GiB", 1 << 30}, {"Gi", 1 << 30}};
constexpr Unit kPlain[] = {{"", 1}};

std::string_view WithoutSpaces(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

// "10 min" in units of 1, at most the largest number there is; nullopt if it is no such thing.
template <size_t N>
std::optional<uint64_t> ParseAmount(std::string_view text, const Unit (&units)[N],
                                    std::optional<uint64_t> if_no_number) {
  constexpr uint64_t kMost = std::numeric_limits<uint64_t>::max();
  text = WithoutSpaces(text);
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  uint64_t number = if_no_number.value_or(0);
  if (digits == 0 && !if_no_number.has_value()) return std::nullopt;
  if (digits > 0) {
    const auto error = std::from_chars(text.data(), text.data() + digits, number).ec;
    if (error == std::errc::result_out_of_range) number = kMost;
  }
  const std::string_view name = WithoutSpaces(text.substr(digits));
  for (const Unit& unit : units) {
    if (unit.name == name) return number > kMost / unit.factor ? kMost : number * unit.factor;
  }
  return std::nullopt;
}

absl::Status OutOfBounds(std::string_view what, std::string_view least, std::string_view most) {
  return absl::InvalidArgumentError(fmt::format("expected {} from {} to {}", what, least, most));
}

std::string LengthText(Duration length) {
  const int64_t seconds = std::chrono::duration_cast<std::chrono::seconds>(length).count();
  constexpr struct {
    int64_t seconds;
    const char* one;
    const char* many;
  } kLengths[] = {{86'400, "a day", "d"}, {3600, "an hour", "h"}, {60, "a minute", "min"}};
  for (const auto& unit : kLengths) {
    if (seconds == unit.seconds) return unit.one;
    if (seconds % unit.seconds == 0) {
      return fmt::format("in {} {}", seconds / unit.seconds, unit.many);
    }
  }
  return seconds == 1 ? "a second" : fmt::format("in {} s", seconds);
}

std::string SizeText(uint64_t bytes) {
  for (const Unit& unit : {Unit{"GiB", 1 << 30},
                           {"MiB", 1 << 20},
                           {"KiB", 1 << 10},
                           {"GB", 1000'000'000},
                           {"MB", 1000'000},
                           {"kB", 1000}}) {
    if (bytes % unit.factor == 0) return fmt::format("{} {}", bytes / unit.factor, unit.name);
  }
  return fmt::format("{} bytes", bytes);
}

}  // namespace

absl::StatusOr<Quota> ParseQuota(QuotaOf of, std::string_view text) {
  const bool requests = of == QuotaOf::kRequests;
  const size_t slash = std::min(text.find('/'), text.size());
  const std::optional<uint64_t> amount =
      requests ? ParseAmount(text.substr(0, slash), kPlain, std::nullopt)
               : ParseAmount(text.substr(0, slash), kSizes, std::nullopt);
  const std::optional<uint64_t> seconds =
      slash == text.size() ? std::nullopt : ParseAmount(text.substr(slash + 1), kTimes, 1);
  if (!amount.has_value() || !seconds.has_value()) {
    return absl::InvalidArgumentError(
        requests ? "expected a whole number and a time (s, min, h or d), as in 100/s or 500/10min"
                 : "expected a size (B, kB, KiB, MB, MiB, GB or GiB) and a time (s, min, h or d), "
                   "as in 1MiB/s");
  }
  if (*seconds == 0 || *seconds > kSecondsMax) return OutOfBounds("a time", "1 s", "1 day");
  if (requests && (*amount == 0 || *amount > kRequestsMax)) {
    return OutOfBounds("a number", "1", "1000000000");
  }
  if (!requests && (*amount < kBytesMin || *amount > kBytesMax)) {
    return OutOfBounds("a size", "1 KiB", "1024 GiB");
  }
  return Quota{.amount = *amount, .length = Seconds(static_cast<int64_t>(*seconds))};
}

absl::StatusOr<int64_t> ParseTotal(QuotaOf of, std::string_view text) {
  const bool is_size = of == QuotaOf::kBytes;
  const std::optional<uint64_t> amount =
      is_size ? ParseAmount(text, kSizes, std::nullopt) : ParseAmount(text, kPlain, std::nullopt);
  if (!amount.has_value()) {
    return absl::InvalidArgumentError(
        is_size ? "expected a whole number and a unit (B, kB, KiB, MB, MiB, GB or GiB), as in 64MiB"
                : "expected a whole number, as in 10000");
  }
  if (is_size && (*amount < kBytesMin || *amount > kBytesMax)) {
    return OutOfBounds("a size", "1 KiB", "1024 GiB");
  }
  if (!is_size && (*amount == 0 || *amount > kRequestsMax)) {
    return OutOfBounds("a number", "1", "1000000000");
  }
  return static_cast<int64_t>(*amount);
}

std::string QuotaText(QuotaOf of, const Quota& quota) {
  const std::string amount = of == QuotaOf::kBytes ? SizeText(quota.amount)
                             : quota.amount == 1   ? "1 request"
                                                   : fmt::format("{} requests", quota.amount);
  return fmt::format("{} {}", amount, LengthText(quota.length));
}

std::string WaitText(Duration wait) {
  constexpr int64_t kHundredth = 10'000'000;
  const int64_t hundredths = (wait.count() + kHundredth - 1) / kHundredth;
  if (hundredths < 1000) return fmt::format("{}.{:02} s", hundredths / 100, hundredths % 100);
  const int64_t seconds = (hundredths + 99) / 100;
  return seconds < 600 ? fmt::format("{} s", seconds) : fmt::format("{} min", (seconds + 59) / 60);
}

}  // namespace conclave::server
