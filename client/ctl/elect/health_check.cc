#include "client/ctl/elect/health_check.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "base/posix_scoped_fd.h"
#include "client/ctl/go_text.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

// Returns a child that has exited, without reaping it, or 0.
pid_t ExitedChild() {
  siginfo_t end{};
  waitid(P_ALL, 0, &end, WEXITED | WNOHANG | WNOWAIT);
  return end.si_pid;
}

}  // namespace

void HealthFlags::AddTo(Flags& flags) {
  flags.Texts("--health-check", commands, "step down when this shell command keeps failing");
  flags.Seconds("--health-interval", interval, "time between checks, and the time limit of each");
  flags.Number("--health-retries", retries, "failures in a row that cause the step-down");
  flags.Seconds("--health-start-period", start_period,
                "ignore failures for this time, until the first success");
}

void HealthFlags::Validate(const HealthFlags& defaults) const {
  if (commands.size() > 1 || (commands.size() == 1 && commands[0].empty())) {
    throw Failure(kBadArguments, "--health-check takes one command, which must not be empty");
  }
  if (commands.empty() && *this != defaults) {
    throw Failure(kBadArguments, "the other --health flags need --health-check");
  }
  if (!commands.empty() && access("/bin/sh", X_OK) != 0) {
    throw Failure(kBadArguments, "--health-check needs /bin/sh, which is missing");
  }
  if (interval->count() <= 0 || retries <= 0) {
    throw Failure(kBadArguments, "--health-interval and --health-retries must be above 0");
  }
  if (start_period->count() < 0) {
    throw Failure(kBadArguments, "--health-start-period must not be negative");
  }
}

absl::Status HealthFlags::RunOnce(const Signals& signals) const {
  if (commands.empty()) return absl::OkStatus();
  return RunShortCommand({.name = "the health check",
                          .arguments = {"/bin/sh", "-c", commands[0]},
                          .capture = true,
                          .limit = *interval},
                         signals);
}

HealthCheck::HealthCheck(HealthFlags flags, const Signals& signals)
    : flags_(std::move(flags)), signals_(signals) {}

HealthCheck::~HealthCheck() {
  // The pid is safe to use only while it is a child that has not been reaped.
  if (running_ > 0 && waitpid(running_, nullptr, WNOHANG) == 0) kill(-running_, SIGKILL);
}

void HealthCheck::Poll(pid_t guardian, bool paused) {
  if (running_ > 0 && !paused) Collect();
  for (pid_t child = 0; (child = ExitedChild()) > 0 && child != guardian && child != running_;) {
    waitpid(child, nullptr, 0);
  }
  if (paused || flags_.commands.empty()) return;
  if (running_ < 0 && !failed() && Clock::now() - last_start_ >= *flags_.interval) Start();
}

void HealthCheck::Start() {
  last_start_ = Clock::now();
  const ScopedFd input(open("/dev/null", O_RDONLY | O_CLOEXEC));
  // The standard output belongs to the guarded command.
  const absl::StatusOr<pid_t> pid = SpawnGroup(
      {"/bin/sh", "-c", "exec >/dev/null; " + flags_.commands[0]}, input.get(), -1, signals_);
  if (!pid.ok()) return CountFailure(std::string(pid.status().message()));
  running_ = *pid;
}

void HealthCheck::Collect() {
  siginfo_t end{};
  waitid(P_PID, running_, &end, WEXITED | WNOHANG | WNOWAIT);
  if (end.si_pid == 0 && Clock::now() - last_start_ < *flags_.interval) return;
  kill(-std::exchange(running_, -1), SIGKILL);
  if (end.si_pid == 0) return CountFailure("timed out after " + DurationText(*flags_.interval));
  if (end.si_status != 0) {
    return CountFailure(
        fmt::format("{} {}", end.si_code == CLD_EXITED ? "exit status" : "signal", end.si_status));
  }
  ++passes_;
  failures_ = 0;
}

void HealthCheck::CountFailure(const std::string& cause) {
  if (passes_ == 0 && last_start_ - begun_ < *flags_.start_period) return;
  Warn(fmt::format("health check failed ({} of {}): {}", ++failures_, flags_.retries, cause));
}

}  // namespace conclave::ctl
