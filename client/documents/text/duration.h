// Parses durations in Go's syntax, as the flags of etcd and etcdctl write them: "1h30m", "100ms" or
// "0". The server and conclavectl share this parser. A pure function, for any thread.
#pragma once

#include <chrono>
#include <string_view>

#include "absl/status/statusor.h"

namespace conclave::config {

// Returns InvalidArgument with the cause, but without `text`, if `text` is not a duration or
// exceeds 2^63 - 1 nanoseconds. Drops fractions of a nanosecond.
absl::StatusOr<std::chrono::nanoseconds> ParseGoDuration(std::string_view text);

}  // namespace conclave::config
