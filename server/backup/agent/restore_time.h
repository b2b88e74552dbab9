// Parses the value of `backup restore --time`. The caller passes the current time and the local
// zone, so any thread may call it, and tests need no clock.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace conclave::backup {

// Returns the Unix milliseconds of a date with a time, of Unix seconds, or of "DURATION ago". Fails
// with InvalidArgument, also if daylight saving time skips or repeats a time without a zone.
// A time without a zone also gets the error of `local`.
absl::StatusOr<int64_t> ParseRestoreTime(std::string text, absl::Time now,
                                         const absl::StatusOr<absl::TimeZone>& local);

// Returns true if `text` is an age, which means a later time whenever it is parsed again.
bool IsRelativeTime(std::string text);

// Returns the zone for this value of the variable TZ, which may be null. Fails with
// InvalidArgument if the machine has no such zone.
absl::StatusOr<absl::TimeZone> ZoneOfVariable(const char* tz);

}  // namespace conclave::backup
