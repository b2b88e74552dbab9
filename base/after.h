// Sums of instants and durations that people choose. The longest that a flag takes, 2562047h, is as
// long as the time line itself, and means that something is never to happen; a plain sum would run
// over and make it happen at once. Any lane.
#pragma once

#include "base/time.h"

namespace conclave {

// kNever if that is beyond the time line.
constexpr Instant After(Instant from, Duration by) {
  return by < kNever - from ? from + by : kNever;
}

}  // namespace conclave
