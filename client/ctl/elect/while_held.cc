#include "client/ctl/elect/while_held.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string_view>
#include <thread>

#include "client/core/outcome.h"
#include "client/ctl/guard/link.h"
#include "client/recipes/place.h"

namespace conclave::ctl {
namespace {

// Decides for how long the lease of a running command is renewed.
class Renewals {
 public:
  Renewals(const Hold& hold, const HoldRules& rules, const Signals& signals)
      : hold_(hold), rules_(rules), health_(rules.health, signals) {
    if (rules.grace) hold.shared()->SetGrace(*rules.grace);
  }

  // Starts the grace period on SIGTERM. A service that shuts down may fail its health checks, so
  // they pause. They resume because a command may survive the signal, as a JVM does with SIGQUIT.
  void HandleSignal(int signal) {
    if (!rules_.grace || !AsksToExit(signal)) return;
    if (signal == SIGTERM && !terminated_at_) terminated_at_ = BootTime();
    // Repeated signals must not keep the checks paused.
    if (!paused_at_ || (!InGrace(paused_at_) && health_.passes() > passes_at_pause_)) {
      paused_at_ = BootTime();
      passes_at_pause_ = health_.passes();
    }
  }

  // Permits renewals for a short time. Returns true once the command must stop.
  bool Poll(pid_t guardian) {
    hold_.shared()->RenewFor(rules_.ttl / 5);
    // A stopped guardian would not report the command's exit.
    siginfo_t stopped{};
    waitid(P_PID, guardian, &stopped, WSTOPPED | WNOHANG);
    if (stopped.si_pid != 0) kill(guardian, SIGCONT);
    const bool was_asked = hold_.shared()->stop_cause() != core::StopCause::kNone;
    health_.Poll(guardian, /*paused=*/terminated_at_ || was_asked || InGrace(paused_at_));
    const bool must_stop = health_.failed() || (terminated_at_ && !InGrace(terminated_at_));
    if (must_stop && stop_cause_.empty()) {
      stop_cause_ = health_.failed() ? "the health check failed" : "--grace ended after SIGTERM";
      hold_.RequestStop();
    }
    return hold_.shared()->stop_cause() != core::StopCause::kNone;
  }

  std::string_view stop_cause() const {
    return stop_cause_.empty() ? core::TextOf(hold_.shared()->stop_cause()) : stop_cause_;
  }

 private:
  using Time = std::optional<std::chrono::nanoseconds>;

  bool InGrace(Time since) const { return since && BootTime() - *since < rules_.grace; }

  const Hold& hold_;
  const HoldRules& rules_;
  HealthCheck health_;
  Time terminated_at_;
  Time paused_at_;
  std::int64_t passes_at_pause_ = 0;
  std::string_view stop_cause_;  // empty unless this class has requested the stop
};

}  // namespace

void ExitWithoutRelease(int status) {
  std::fflush(nullptr);
  _exit(status);
}

int RunWhileHeld(Tool& tool, const Signals& signals, const Hold& hold, const HoldRules& rules,
                 CommandToGuard command) {
  Renewals renewals(hold, rules, signals);
  command.should_stop = [&renewals](pid_t guardian) { return renewals.Poll(guardian); };
  command.on_signal = [&renewals](int signal) { renewals.HandleSignal(signal); };
  const auto end = RunGuarded(command, signals, rules.ttl, [&hold] { return hold.TimeLeft(); });
  if (!end.ok()) tool.Fail(end.status());
  const bool asked = hold.shared()->stop_cause() != core::StopCause::kNone;
  if (end->survivors) {
    Warn(
        "cannot kill some processes of the command: they belong to another user, or are blocked in "
        "the kernel; the lock stays taken until its lease expires");
    ExitWithoutRelease(end->lost ? kInterrupted : end->status);
  }
  if (end->cut_short) {
    Warn(std::string("terminated processes that were still running after the command had exited") +
         (command.rules.is_service && end->status < kSignalStatusBase
              ? "; the command must stay in the foreground"
              : ""));
  }
  if (end->status != 0) std::this_thread::sleep_for(rules.crash_delay);
  const std::string& key = hold.fence().key;
  if (end->lost && !asked) {
    throw Failure(kInterrupted, "lost " + key + ", so the command was terminated",
                  "The cluster could not be reached in time, a process was paused, or the key was "
                  "deleted. Run the "
                  "command again to rejoin the queue.");
  }
  if (const absl::Status released = hold.Release().Wait(); !released.ok()) {
    Warn(fmt::format("cannot delete {} ({}); it expires within {} s", key, Tool::TextOf(released),
                     rules.ttl.count() / 1000));
  }
  if (!end->lost) return end->status;
  throw Failure(
      kInterrupted,
      fmt::format("terminated the command and gave up {}, because {}", key, renewals.stop_cause()),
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
