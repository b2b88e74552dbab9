// How a quota is written in the file of limits, "100/s" or "1MiB/10min", and how messages put it.
// Used by limit_rules.cc and rate_limits.cc. Pure functions, any lane.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/limits/limit_rules.h"

namespace conclave::server {

enum class QuotaOf : uint8_t { kRequests, kBytes };

// InvalidArgument says what was expected.
absl::StatusOr<Quota> ParseQuota(QuotaOf of, std::string_view text);

// Parses a total without a time: a size for kBytes, or else a count. InvalidArgument says what was
// expected.
absl::StatusOr<int64_t> ParseTotal(QuotaOf of, std::string_view text);

// "20 requests a second", "1 MiB in 10 min".
std::string QuotaText(QuotaOf of, const Quota& quota);

// "0.35 s", rounded up.
std::string WaitText(Duration wait);

}  // namespace conclave::server
