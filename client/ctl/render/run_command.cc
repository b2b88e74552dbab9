#include "client/ctl/render/run_command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "base/posix_launcher.h"
#include "base/posix_scoped_fd.h"

namespace conclave::ctl {
namespace {

using SteadyClock = std::chrono::steady_clock;

// The end of the output is kept, because it usually has the error.
constexpr std::size_t kOutputMax = 2000;
constexpr std::chrono::seconds kTimeToTerminate{2};
constexpr int kPollMs = 10;

// Does not reap the process, so no other process group can get its number.
bool HasExited(pid_t pid) {
  siginfo_t info{};
  return waitid(P_PID, pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

// Waits for output for `wait_ms`, and returns true if there was some. Closes the pipe at its end.
bool ReadOutput(ScopedFd& pipe, std::string& output, int wait_ms) {
  pollfd event{pipe.get(), POLLIN, 0};
  if (poll(&event, 1, wait_ms) <= 0) return false;
  std::array<char, 65536> buffer{};
  const ssize_t size = read(pipe.get(), buffer.data(), buffer.size());
  if (size <= 0) {
    pipe.Reset();
    return false;
  }
  output.append(buffer.data(), static_cast<std::size_t>(size));
  if (output.size() > kOutputMax) output = "..." + output.substr(output.size() - kOutputMax);
  return true;
}

// Reads the rest of the output. A daemon that the command started may still hold the pipe, and must
// not get SIGPIPE, even after the tool has exited. So `cat` copies its output to standard error.
void FinishOutput(ScopedFd& pipe, std::string& output, const Signals& signals) {
  for (int reads = 0; reads < 16 && ReadOutput(pipe, output, 0);) ++reads;
  if (!pipe.valid()) return;
  const absl::StatusOr<pid_t> shell =
      SpawnGroup({"/bin/sh", "-c", "exec 3<&0; cat <&3 >&2 &"}, pipe.get(), -1, signals);
  if (shell.ok()) waitpid(*shell, nullptr, 0);
}

}  // namespace

absl::StatusOr<pid_t> SpawnGroup(const std::vector<std::string>& arguments, int input, int output,
                                 const Signals& signals) {
  Launcher launcher;
  launcher.Pass(input, STDIN_FILENO);
  if (output >= 0) {
    launcher.Pass(output, STDOUT_FILENO);
    launcher.Pass(output, STDERR_FILENO);
  }
  launcher.NewProcessGroup();
  launcher.SetSignalMask(signals.inherited().blocked);
  pid_t pid = -1;
  const int error = launcher.Start(arguments[0], arguments, pid);
  if (error != 0) return absl::ErrnoToStatus(error, "cannot start " + arguments[0]);
  return pid;
}

bool IsInterrupted(const Signals& signals) {
  pollfd event{signals.fd(), POLLIN, 0};
  return poll(&event, 1, 0) > 0;
}

absl::Status RunShortCommand(const ShortCommand& command, const Signals& signals) {
  if (IsInterrupted(signals)) return absl::CancelledError("interrupted");
  const ScopedFd input(memfd_create("input", MFD_CLOEXEC));
  std::array<int, 2> ends{-1, -1};
  if (!input.valid() || !input.WriteAt(0, command.input) ||
      (command.capture && pipe2(ends.data(), O_CLOEXEC) != 0)) {
    return absl::ErrnoToStatus(errno, "cannot start " + command.name);
  }
  ScopedFd pipe(ends[0]);
  const absl::StatusOr<pid_t> pid =
      SpawnGroup(command.arguments, input.get(), ScopedFd(ends[1]).get(), signals);
  if (!pid.ok()) return pid.status();

  std::string output;
  const auto end = command.limit.count() == 0 ? SteadyClock::time_point::max()
                                              : SteadyClock::now() + command.limit;
  while (!HasExited(*pid) && !IsInterrupted(signals) && SteadyClock::now() < end) {
    ReadOutput(pipe, output, kPollMs);
  }
  const bool terminated = !HasExited(*pid);
  if (terminated) {
    kill(-*pid, SIGTERM);
    const auto kill_at = SteadyClock::now() + kTimeToTerminate;
    while (!HasExited(*pid) && SteadyClock::now() < kill_at) ReadOutput(pipe, output, kPollMs);
    kill(-*pid, SIGKILL);
  }
  int status = 0;
  waitpid(*pid, &status, 0);
  FinishOutput(pipe, output, signals);
  if (!terminated && status == 0) return absl::OkStatus();
  if (IsInterrupted(signals)) return absl::CancelledError("interrupted");

  absl::StripAsciiWhitespace(&output);
  const std::string cause =
      terminated ? fmt::format("timed out after {} s",
                               std::chrono::duration<double>(command.limit).count())
                 : fmt::format("ended with status {}",
                               WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
  return absl::UnknownError(
      fmt::format("{} {}{}{}", command.name, cause, output.empty() ? "" : ": ", output));
}

}  // namespace conclave::ctl
