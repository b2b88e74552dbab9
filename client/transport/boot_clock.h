// A clock that goes on while the machine sleeps (CLOCK_BOOTTIME), as the leases of a cluster do: a
// client that wakes up must not take them for alive. Any thread. Its instants are not those of an
// Executor.
#pragma once

#include "base/clock.h"

namespace conclave::core {

class BootClock : public Clock {
 public:
  Instant Now() const override;
  int64_t WallMilliseconds() const override;
};

}  // namespace conclave::core
