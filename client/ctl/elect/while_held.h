// Runs a command under a lock or leadership, for `lock`, `lock run` and `elect run`. Needs the
// process's first thread. The functions throw Failure unless they return a status.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/elect/health_check.h"
#include "client/ctl/guard/guarded_command.h"
#include "client/ctl/tool.h"
#include "conclave/hold.h"

namespace conclave::ctl {

inline constexpr int kSignalStatusBase = 128;

using Variables = std::vector<std::pair<std::string, std::string>>;

struct HoldRules {
  std::chrono::milliseconds ttl;
  std::chrono::milliseconds crash_delay{0};  // between a failed command and the release
  HealthFlags health = {};
  // How long the lease is renewed after SIGTERM or a step-down. With nullopt, only a step-down has
  // a limit, which is the library's default.
  std::optional<std::chrono::nanoseconds> grace = {};
};

// Runs the command while the hold lasts, gives the hold up, and returns the command's exit status.
// Throws Failure if the command had to be terminated.
int RunWhileHeld(Tool& tool, const Signals& signals, const Hold& hold, const HoldRules& rules,
                 CommandToGuard command);

// Pauses and returns true if a request should be repeated after this status: the error is a rate
// limit or an outage, the hold (if there is one) still lasts, and no signal is pending.
bool PauseToRetry(const absl::Status& status, const Signals& signals, const Hold* hold);

// Returns the variables of etcdctl's `lock`, and the fence.
Variables LockEnvironment(const Hold& hold, std::int64_t revision);
// Reads one key in the form that the printers take. Retries as PauseToRetry allows.
absl::StatusOr<wire::RangeResponse> ReadKey(Tool& tool, const Signals& signals, const Hold* hold,
                                            const std::string& key, std::int64_t revision = 0);
// Exits without running the destructors that would revoke the lease, so that the TTL applies.
[[noreturn]] void ExitWithoutRelease(int status);
// Releases the hold, and waits for the store's confirmation.
void Release(Tool& tool, const Hold& hold);

}  // namespace conclave::ctl
