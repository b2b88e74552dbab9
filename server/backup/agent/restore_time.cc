#include "server/backup/agent/restore_time.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"

namespace conclave::backup {
namespace {

std::optional<absl::Time> ParseAgo(std::string text, absl::Time now) {
  constexpr std::string_view kAgo = " ago";
  if (!text.ends_with(kAgo)) return std::nullopt;
  text.resize(text.size() - kAgo.size());
  const bool in_days = text.ends_with('d') && text.find_first_of("hms") == std::string::npos;
  if (in_days) text.back() = 'h';
  absl::Duration age;
  if (!absl::ParseDuration(text, &age) || age < absl::ZeroDuration()) return std::nullopt;
  return now - (in_days ? 24 * age : age);
}

// Accepts ten digits only, so that neither 20261224 nor milliseconds pass for seconds.
std::optional<absl::Time> ParseUnixSeconds(const std::string& text) {
  double seconds = 0;
  const bool is_valid = absl::SimpleAtod(text.substr(text.starts_with('@') ? 1 : 0), &seconds) &&
                        seconds >= 1e9 && seconds < 1e10;
  if (!is_valid) return std::nullopt;
  return absl::FromUnixMillis(std::llround(seconds * 1000));
}

// Reads the time as UTC if `zone_format` is empty.
std::optional<absl::Time> ParseDateAndTime(std::string text, std::string_view zone_format) {
  constexpr size_t kDateBytes = 10;
  if (text.size() > kDateBytes && text[kDateBytes] == 't') text[kDateBytes] = ' ';
  std::ranges::replace(text, ',', '.');
  if (text.ends_with("utc") || text.ends_with("gmt")) text.replace(text.size() - 3, 3, "z");
  for (const char* seconds_format : {"", ":%E*S"}) {
    const std::string format = fmt::format("%Y-%m-%d %H:%M{}{}", seconds_format, zone_format);
    absl::Time time;
    if (absl::ParseTime(format, text, &time, nullptr)) return time;
  }
  return std::nullopt;
}

// Returns the time at which clocks in `local` show what clocks in UTC show at `shown`.
absl::StatusOr<absl::Time> ResolveLocalTime(absl::Time shown, absl::TimeZone local) {
  const absl::TimeZone::CivilInfo civil = absl::UTCTimeZone().At(shown);
  const absl::TimeZone::TimeInfo found = local.At(civil.cs);
  if (found.kind == absl::TimeZone::TimeInfo::UNIQUE) return found.pre + civil.subsecond;
  if (found.kind == absl::TimeZone::TimeInfo::SKIPPED) {
    return absl::InvalidArgumentError(
        "this local time does not exist, because daylight saving time skips it");
  }
  return absl::InvalidArgumentError(fmt::format(
      "this local time occurs twice, because daylight saving time ends; append {} for the first or "
      "{} for the second",
      absl::FormatTime("%Ez", found.pre, local), absl::FormatTime("%Ez", found.post, local)));
}

}  // namespace

absl::StatusOr<absl::TimeZone> ZoneOfVariable(const char* tz) {
  const std::string name(absl::StripPrefix(tz == nullptr ? "localtime" : tz, ":"));
  if (name == "localtime" || name == "/etc/localtime") return absl::LocalTimeZone();
  absl::TimeZone zone;
  if (name.empty() || name == "UTC0" || name == "Etc/UTC" || absl::LoadTimeZone(name, &zone))
    return zone;
  return absl::InvalidArgumentError(
      "the variable TZ names no zone of this machine; install tzdata and use a name such as "
      "Europe/Berlin, or give the time with its zone");
}

bool IsRelativeTime(std::string text) {
  absl::StripAsciiWhitespace(&text);
  absl::AsciiStrToLower(&text);
  return ParseAgo(text, absl::UnixEpoch()).has_value();
}

absl::StatusOr<int64_t> ParseRestoreTime(std::string text, absl::Time now,
                                         const absl::StatusOr<absl::TimeZone>& local) {
  absl::StripAsciiWhitespace(&text);
  absl::AsciiStrToLower(&text);
  std::optional<absl::Time> time = ParseAgo(text, now);
  if (!time) time = ParseUnixSeconds(text);
  if (!time) time = ParseDateAndTime(text, " %Ez");
  if (const std::optional<absl::Time> shown = ParseDateAndTime(text, "")) {
    if (!local.ok()) return local.status();
    const absl::StatusOr<absl::Time> resolved = ResolveLocalTime(*shown, *local);
    if (!resolved.ok()) return resolved.status();
    time = *resolved;
  }
  if (time && *time > absl::UnixEpoch() && *time < absl::FromUnixSeconds(int64_t{1} << 40)) {
    return absl::ToUnixMillis(*time);
  }
  return absl::InvalidArgumentError(
      "expected a date with a time of day, such as \"2026-12-24 17:00\" (local) or "
      "2026-12-24T17:00:30Z, or Unix seconds, or an age such as \"5m ago\"");
}

}  // namespace conclave::backup
