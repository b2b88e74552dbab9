#include "client/transport/boot_clock.h"

#include <time.h>

#include "base/check.h"
#include "base/posix_clock.h"

namespace conclave::core {

Instant BootClock::Now() const {
  timespec now{};
  CHECK(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
  return Instant(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

int64_t BootClock::WallMilliseconds() const { return PosixClock().WallMilliseconds(); }

}  // namespace conclave::core
