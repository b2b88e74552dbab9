#include "client/ctl/elect/while_held.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <thread>

#include "client/core/outcome.h"
#include "client/recipes/place.h"

namespace conclave::ctl {

void ExitWithoutRelease(int status) {
  std::fflush(nullptr);
  _exit(status);
}

int RunWhileHeld(Tool& tool, const Signals& signals, const Hold& hold, const HoldRules& rules,
                 CommandToGuard command) {
  HealthCheck health(rules.health, signals);
  command.should_stop = [&](pid_t guardian, bool interrupted) {
    if (!interrupted) health.Poll(guardian);  // a service that shuts down may fail its checks
    if (health.failed()) hold.RequestStop();
    return hold.shared()->stopping();
  };
  const auto end = RunGuarded(command, signals, rules.ttl, [&hold] { return hold.TimeLeft(); });
  if (!end.ok()) tool.Fail(end.status());
  const bool asked = hold.shared()->stopping();
  if (end->survivors) {
    Warn(
        "cannot kill some processes of the command: they belong to another user, or are blocked in "
        "the kernel; the lock stays taken until its lease expires");
    ExitWithoutRelease(end->lost ? kInterrupted : end->status);
  }
  if (end->cut_short) {
    Warn("terminated processes that were still running after the command had exited");
  }
  if (end->status != 0) std::this_thread::sleep_for(rules.crash_delay);
  const std::string& key = hold.fence().key;
  if (end->lost && !asked) {
    throw Failure(kInterrupted, "lost " + key + ", so the command was terminated",
                  "The cluster could not be reached in time, or the key was deleted. Run the "
                  "command again to rejoin the queue.");
  }
  if (const absl::Status released = hold.Release().Wait(); !released.ok()) {
    Warn(fmt::format("cannot delete {} ({}); it expires within {} s", key, Tool::TextOf(released),
                     rules.ttl.count() / 1000));
  }
  if (!end->lost) return end->status;
  throw Failure(
      kInterrupted,
      fmt::format("terminated the command and gave up {}, because {}", key,
                  health.failed() ? "the health check failed" : "a step-down was requested"),
      "Run the command again to rejoin the queue.");
}

Variables LockEnvironment(const Hold& hold, std::int64_t revision) {
  return {{"CONCLAVE_FENCE", hold.fence().ToString()},
          {"ETCD_LOCK_KEY", hold.fence().key},
          {"ETCD_LOCK_REV", std::to_string(revision)}};
}

bool PauseToRetry(const absl::Status& status, const Signals& signals, const Hold* hold) {
  if (!core::IsTemporary(status) || core::IsOutOfSpace(status)) return false;
  const auto pause = std::chrono::ceil<std::chrono::milliseconds>(core::PauseAfter(status));
  pollfd signal{signals.fd(), POLLIN, 0};
  return poll(&signal, 1, static_cast<int>(pause.count())) <= 0 &&
         (hold == nullptr || hold->Holds());
}

absl::StatusOr<wire::RangeResponse> ReadKey(Tool& tool, const Signals& signals, const Hold* hold,
                                            const std::string& key, std::int64_t revision) {
  wire::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  while (true) {
    auto response = Tool::CallOn<wire::RangeResponse>(tool.client(), "KV/Range", request);
    if (!PauseToRetry(response.status(), signals, hold)) return response;
  }
}

void Release(Tool& tool, const Hold& hold) {
  const absl::Status released = hold.Release().Wait();
  if (!released.ok()) tool.Fail(released);
}

}  // namespace conclave::ctl
