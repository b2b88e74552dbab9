#include "server/config/duration.h"

#include <array>
#include <cstdint>

#include "client/documents/text/duration.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

struct Unit {
  std::string_view name;
  int64_t nanoseconds;
};

// Largest first.
constexpr std::array<Unit, 6> kUnits = {{{"h", 3'600'000'000'000},
                                         {"m", 60'000'000'000},
                                         {"s", 1'000'000'000},
                                         {"ms", 1'000'000},
                                         {"us", 1'000},
                                         {"ns", 1}}};

}  // namespace

absl::StatusOr<Duration> ParseDuration(std::string_view text) {
  const absl::StatusOr<std::chrono::nanoseconds> duration = config::ParseGoDuration(text);
  if (duration.ok()) return Duration(duration->count());
  return absl::InvalidArgumentError(
      fmt::format("bad duration \"{}\": {}", text, std::string(duration.status().message())));
}

std::string FormatDuration(Duration duration) {
  int64_t rest = duration.count();
  if (rest == 0) return "0s";
  std::string text = rest < 0 ? "-" : "";
  for (const Unit& unit : kUnits) {
    const int64_t count = rest / unit.nanoseconds;
    if (count == 0) continue;
    text += fmt::format("{}{}", count < 0 ? -count : count, unit.name);
    rest %= unit.nanoseconds;
  }
  return text;
}

}  // namespace conclave::server
