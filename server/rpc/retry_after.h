// Attaches to an error how long the client should wait before it retries. The HTTP gateway reports
// it in the Retry-After header. Pure functions, any thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "base/time.h"

namespace conclave::server {

inline constexpr char kRetryAfterPayload[] = "conclave/retry-after";

// Returns `error` with `wait` attached, rounded up to whole seconds.
inline absl::Status WithRetryAfter(absl::Status error, Duration wait) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(wait).count();
  error.SetPayload(kRetryAfterPayload, absl::Cord(std::to_string(seconds)));
  return error;
}

// Returns the attached seconds in decimal, or nullopt if the error has none.
inline std::optional<std::string> RetryAfterOf(const absl::Status& error) {
  const auto seconds = error.GetPayload(kRetryAfterPayload);
  if (!seconds.has_value()) return std::nullopt;
  return std::string(*seconds);
}

}  // namespace conclave::server
