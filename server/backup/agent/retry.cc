#include "server/backup/agent/retry.h"

#include <algorithm>
#include <random>
#include <thread>

namespace conclave::backup {

absl::Status RetryPolicy::Run(std::chrono::nanoseconds limit,
                              absl::FunctionRef<absl::Status()> attempt) const {
  constexpr int kAttemptsMin = 4;
  constexpr std::chrono::milliseconds kTick(20);
  constexpr int kTicksMax = 250;
  auto began = std::chrono::steady_clock::now();
  for (int attempts = 1, ticks = 10;; ++attempts, ticks = std::min(2 * ticks, kTicksMax)) {
    absl::Status status = attempt();
    if (!absl::IsUnavailable(status)) return status;
    if (attempts >= kAttemptsMin) {
      if (std::chrono::steady_clock::now() - began >= limit) return status;
      if (report) report(status);
    }
    // Requests that were throttled together must not return together.
    std::random_device random;
    for (int left = std::uniform_int_distribution(ticks / 2, ticks)(random); left > 0; --left) {
      if (cancelled != nullptr && *cancelled) return absl::CancelledError("interrupted");
      if (sleeps) {
        std::this_thread::sleep_for(kTick);
      } else {
        began -= kTick;
      }
    }
  }
}

}  // namespace conclave::backup
