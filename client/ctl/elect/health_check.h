// The flags of health checks, and the check of `elect run`, which runs a shell command at intervals
// without blocking. It needs the thread that waits for the guardian.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/options.h"

namespace conclave::ctl {

struct HealthFlags {
  std::vector<std::string> commands;  // one, or none for no check
  std::optional<std::chrono::nanoseconds> interval = std::chrono::seconds(5);
  std::optional<std::chrono::nanoseconds> start_period = std::chrono::seconds(0);
  std::int64_t retries = 3;

  // Adds --health-check and its companions.
  void AddTo(Flags& flags);
  // Throws Failure for a value that is out of range or would have no effect.
  void Validate(const HealthFlags& defaults) const;
  // Runs the check, if there is one, and blocks until it ends. Errors are as for RunShortCommand.
  absl::Status RunOnce(const Signals& signals) const;

  friend bool operator==(const HealthFlags&, const HealthFlags&) = default;
};

// Returns the defaults of the commands that run next to a service.
inline HealthFlags SidecarHealthFlags() {
  return {.commands = {}, .interval = std::chrono::seconds(2)};
}

class HealthCheck {
 public:
  // The first check starts after one interval.
  HealthCheck(HealthFlags flags, const Signals& signals);
  // Kills a check that still runs.
  ~HealthCheck();
  HealthCheck(const HealthCheck&) = delete;
  HealthCheck& operator=(const HealthCheck&) = delete;

  // Starts and collects checks when they are due. Call it several times a second. Reaps all
  // children but the guardian, because this process inherits the orphans of each check, and as
  // PID 1 those of its container. It does nothing else while `paused` is true.
  void Poll(pid_t guardian, bool paused);
  // Returns true once the check has failed too often in a row. No further check runs then.
  bool failed() const { return failures_ >= flags_.retries; }
  // Returns how many checks have passed.
  std::int64_t passes() const { return passes_; }

 private:
  using Clock = std::chrono::steady_clock;

  void Start();
  void Collect();
  void CountFailure(const std::string& cause);

  const HealthFlags flags_;
  const Signals& signals_;
  const Clock::time_point begun_ = Clock::now();
  Clock::time_point last_start_ = begun_;
  pid_t running_ = -1;  // also its process group
  std::int64_t passes_ = 0;
  std::int64_t failures_ = 0;
};

}  // namespace conclave::ctl
