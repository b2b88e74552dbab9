#include "client/ctl/guard/guardian.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "client/core/watcher_link.h"
#include "client/ctl/guard/descendants.h"
#include "client/ctl/guard/link.h"
#include "client/ctl/guard/terminal.h"

namespace conclave::ctl {
namespace {

using std::chrono::nanoseconds;

// The time between SIGTERM and SIGKILL for the processes that the command has left behind.
constexpr nanoseconds kLeftoversEndWithin = std::chrono::seconds(5);
// A leftover process that becomes a daemon causes no event, so leftovers are polled.
constexpr int kPollLeftoversMs = 50;

constexpr int kCannotRun = 126;  // as shells have it
constexpr int kNotFound = 127;
constexpr int kSignalBase = 128;

// Returns true for signals that a terminal or `timeout` sends to a whole process group. Any other
// signal would terminate the children of a command that handles it.
bool IsForGroup(int signal) {
  return signal == SIGINT || signal == SIGTERM || signal == SIGHUP || signal == SIGQUIT ||
         signal == SIGWINCH;
}

// Moves this process out of its process group. Returns false if no process can be created.
bool LeaveGroup() {
  // The leader of a group can only join another group that exists.
  const pid_t other = fork();
  if (other == 0) _exit(0);
  return other > 0 && setpgid(other, other) == 0 && setpgid(0, other) == 0;
}

// Reaps the children that have exited, and returns true if one is left.
bool HasLiveChild() {
  pid_t reaped = 0;
  while ((reaped = waitpid(-1, nullptr, WNOHANG)) > 0) continue;
  return reaped == 0;
}

// Skips the message if the log is full, because the lease is renewed meanwhile.
void ReportStartFailure(const char* verb, const char* object, int error) {
  pollfd log{STDERR_FILENO, POLLOUT, 0};
  if (poll(&log, 1, 0) <= 0) return;
  std::fprintf(stderr, "Error: cannot %s %s: %s\n", verb, object, std::strerror(error));
}

// The command is kRunning until it exits or the hold is ending. An ending hold leads to
// kStoppingAll, or to kStoppingCommand if the command may stop its workers itself. The exit of the
// command follows the first arrow below. A lingering state ends when its time is over, or when the
// hold is ending.
//
//   kRunning         -> kLingering          -> kStoppingLeftovers
//   kStoppingCommand -> kLingeringAfterStop -> kStoppingLeftovers
//   kStoppingAll     ------------------------> kStoppingLeftovers
//
// No state is entered twice. SIGTERM has been sent in each kStopping state, and SIGKILL follows at
// KillAt(), so a renewal can delay the end but not cancel it. The command's pid is signalled only
// in the left column, because it may be reused afterwards. The guardian exits after SIGKILL, or
// when the command has exited and no process remains.
class Guardian {
 public:
  Guardian(int link, char* const* command) : link_(link), command_(command) {}

  // Needs all signals blocked.
  int Run() {
    sigset_t taken;
    sigemptyset(&taken);
    for (const int signal : {SIGCHLD, SIGINT, SIGQUIT, SIGHUP}) sigaddset(&taken, signal);
    const int signals = signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC);
    const int timer = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
    // Orphans become children of this process, so every process of the command stays a descendant.
    prctl(PR_SET_CHILD_SUBREAPER, 1);

    if (recv(link_, &setup_, sizeof setup_, 0) != sizeof setup_) return 0;
    if (setup_.watcher >= 0) fcntl(setup_.watcher, F_SETFD, FD_CLOEXEC);
    Receive();
    end_.lost = tool_gone_ || lost_;
    if (end_.lost) return Finish(kCannotRun);
    if (!Start()) return Finish(kCannotRun);
    Send({.kind = FromGuardian::kStarted, .command = pid_});
    while (true) {
      const nanoseconds next = IsStopping() ? KillAt() : std::min(AskAt(), linger_until_);
      itimerspec at{};
      at.it_value.tv_sec = next.count() / 1'000'000'000;
      at.it_value.tv_nsec = next.count() % 1'000'000'000;
      timerfd_settime(timer, TFD_TIMER_ABSTIME, &at, nullptr);
      pollfd events[] = {
          {timer, POLLIN, 0}, {signals, POLLIN, 0}, {tool_gone_ ? -1 : link_, POLLIN, 0}};
      poll(events, std::size(events), CommandRuns() ? -1 : kPollLeftoversMs);
      if (events[2].revents != 0) Receive();
      TakeSignal(signals);
      Reap();
      if (!CommandRuns() && Remaining().empty()) break;
      AskToEndIfDue();
      if (IsStopping() && BootTime() >= KillAt()) {
        KillAll();
        break;
      }
    }
    // /proc can hide the processes of other users.
    if (!SparesDaemons() && HasLiveChild()) end_.survivors = true;
    return Finish(command_status_);
  }

 private:
  enum class State : uint8_t {
    kRunning,
    kStoppingCommand,  // only the command has received SIGTERM
    kStoppingAll,
    kLingering,           // the command has exited before the guardian asked it to
    kLingeringAfterStop,  // terminating the others does not count as cutting them short
    kStoppingLeftovers,
  };
  // The strongest request to exit that the user has sent to the command.
  enum class ExitRequest : uint8_t { kNone, kOtherSignal, kSigterm };

  bool CommandRuns() const {
    using enum State;
    return state_ == kRunning || state_ == kStoppingCommand || state_ == kStoppingAll;
  }
  bool IsStopping() const {
    using enum State;
    return state_ == kStoppingCommand || state_ == kStoppingAll || state_ == kStoppingLeftovers;
  }
  nanoseconds Deadline() const { return paused_until_.value_or(until_); }
  nanoseconds AskAt() const { return Deadline() - MarginsOf(ttl_).ask; }
  nanoseconds KillAt() const { return std::min(Deadline() - MarginsOf(ttl_).kill, end_by_); }
  bool HoldIsEnding() const { return tool_gone_ || lost_ || stop_ || BootTime() >= AskAt(); }

  bool SparesDaemons() const {
    return !setup_.rules.is_service && exited_ && request_ == ExitRequest::kNone && !end_.lost &&
           !HoldIsEnding();
  }
  // Selects the daemons of a command that has exited by itself, such as a service that it started.
  Spared Daemons() const {
    const bool spare = SparesDaemons();
    return [this, spare](const Process& child) { return spare && child.session != self_.session; };
  }
  std::vector<Process> Remaining() const { return Descendants(Daemons()); }

  void Receive() {
    ToGuardian message;
    ssize_t size = 0;
    do {
      size = recv(link_, &message, sizeof message, 0);
    } while (size < 0 && errno == EINTR);
    if (size != sizeof message) {
      tool_gone_ = true;
      return;
    }
    switch (message.kind) {
      case ToGuardian::kHeld:
        until_ = nanoseconds(message.until_ns);
        ttl_ = nanoseconds(message.ttl_ns);
        break;
      case ToGuardian::kLost:
        if (!lost_) end_by_ = std::min(end_by_, BootTime() + MarginsOf(ttl_).kill);
        lost_ = true;
        break;
      case ToGuardian::kStop:
        stop_ = CommandRuns();
        break;
      case ToGuardian::kSignal:
        Forward(message.signal);
        break;
      case ToGuardian::kSignalWorkers:
        ForwardToWorkers(message.signal);
        break;
      case ToGuardian::kDelivered:
        RecordSignal(message.signal);
        break;
      case ToGuardian::kContinue:
        if (terminal_.InForeground(tool_group_)) terminal_.PutInForeground(own_group_);
        kill(0, SIGCONT);
        break;
    }
  }

  void Forward(int signal) {
    const bool to_group = IsForGroup(signal) && !setup_.rules.signal_main_only;
    if (to_group) kill(0, signal);
    Deliver(signal, /*group_has_it=*/to_group);
  }

  void ForwardToWorkers(int signal) {
    RecordSignal(signal);
    if (!IsForGroup(signal) || setup_.rules.signal_main_only) return;
    if (signal == SIGTERM) setup_.linger_ns = 0;
    for (const Process& process : Remaining()) {
      if (process.group == self_.group && process.pid != pid_) SendSignal(process, signal);
    }
  }

  void RecordSignal(int signal) {
    if (AsksToExit(signal)) request_ = std::max(request_, ExitRequest::kOtherSignal);
    if (signal == SIGTERM) request_ = ExitRequest::kSigterm;
  }

  // Sends the signal to the command, unless it has received it as a member of this group.
  void Deliver(int signal, bool group_has_it) {
    RecordSignal(signal);
    // Log filters have received it too.
    if (signal == SIGTERM && group_has_it) setup_.linger_ns = 0;
    if (!CommandRuns()) return;  // its pid may have been reused
    if (!group_has_it || getpgid(pid_) != own_group_) kill(pid_, signal);
  }

  // Passes the terminal's signals on to a command that has left the group, as `timeout` does.
  void TakeSignal(int signals) {
    signalfd_siginfo info{};
    if (read(signals, &info, sizeof info) == sizeof info && info.ssi_code == SI_KERNEL) {
      Deliver(static_cast<int>(info.ssi_signo), /*group_has_it=*/true);
    }
  }

  // Gives the calling process the state that the tool was started with.
  void Inherit() const {
    for (int signal = 1; signal < NSIG; ++signal) {
      std::signal(signal, sigismember(&setup_.signals.ignored, signal) == 1 ? SIG_IGN : SIG_DFL);
    }
    sigprocmask(SIG_SETMASK, &setup_.signals.blocked, nullptr);
    // A service accepts the sockets of systemd only if this variable names its process.
    const char* const listener = std::getenv("LISTEN_PID");
    if (listener != nullptr && listener == std::to_string(tool_)) {
      setenv("LISTEN_PID", std::to_string(getpid()).c_str(), 1);
    }
  }

  bool Start() {
    // Where its output goes into a pipe, the terminal is probably for a program behind that pipe.
    // If the command wants it after all, it gets it when it asks (CommandStopped).
    if (isatty(STDOUT_FILENO) == 1 && terminal_.InForeground(tool_group_)) {
      terminal_.PutInForeground(own_group_);
    }
    const pid_t guardian = getpid();
    pid_ = fork();
    if (pid_ < 0) ReportStartFailure("start", "a process", errno);
    if (pid_ != 0) return pid_ > 0;
    // Should even this process be killed, the command must not run on unguarded.
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != guardian) _exit(kCannotRun);
    Inherit();
    execvp(command_[0], command_);
    const int why = errno;
    ReportStartFailure("run", command_[0], why);
    _exit(why == ENOENT ? kNotFound : kCannotRun);
  }

  // Reaps a limited number of children, so that a fork loop cannot delay the deadlines.
  void Reap() {
    constexpr int kBatch = 64;
    for (int i = 0; i < kBatch; ++i) {
      int state = 0;
      const pid_t child = waitpid(-1, &state, WNOHANG | WUNTRACED | WCONTINUED);
      if (child <= 0) return;
      if (child != pid_ || !CommandRuns()) continue;
      if (state_ == State::kRunning) paused_until_.reset();
      if (WIFCONTINUED(state)) continue;
      if (WIFSTOPPED(state)) {
        if (setup_.rules.is_service) paused_until_ = Deadline();
        CommandStopped(WSTOPSIG(state));
      } else {
        CommandExited(state);
      }
    }
    raise(SIGCHLD);  // there may be more
  }

  void CommandExited(int wait_status) {
    exited_ = WIFEXITED(wait_status);
    command_status_ = exited_ ? WEXITSTATUS(wait_status) : kSignalBase + WTERMSIG(wait_status);
    // A shell reports the crash of its child as an exit status.
    if (command_status_ != 0 && setup_.watcher >= 0) {
      exited_ = false;
      setup_.linger_ns = 0;
    }
    linger_until_ = BootTime() + nanoseconds(setup_.linger_ns);
    if (state_ == State::kStoppingAll) return EnterStoppingLeftovers();
    state_ = state_ == State::kRunning ? State::kLingering : State::kLingeringAfterStop;
  }

  void EnterStoppingLeftovers() {
    state_ = State::kStoppingLeftovers;
    end_by_ = std::min(end_by_, BootTime() + kLeftoversEndWithin);
  }

  void CommandStopped(int signal) {
    if (signal == SIGSTOP || !terminal_.exists()) return;  // not the terminal's doing
    if (signal != SIGTSTP && terminal_.InForeground(tool_group_)) {
      terminal_.PutInForeground(own_group_);
      kill(0, SIGCONT);
      return;
    }
    ReturnTerminal();
    Send({.kind = FromGuardian::kStopped});
  }

  void AskToEndIfDue() {
    if (IsStopping() || (!HoldIsEnding() && BootTime() < linger_until_)) return;
    if (state_ == State::kRunning) {
      end_.lost = true;
      // The lease still lasts, so the command may stop its workers in its own way.
      const bool shutting_down = setup_.rules.is_service && request_ == ExitRequest::kSigterm;
      const bool main_only = (setup_.rules.signal_main_only || shutting_down) && !lost_;
      state_ = main_only ? State::kStoppingCommand : State::kStoppingAll;
    } else {
      end_.cut_short = state_ == State::kLingering && request_ == ExitRequest::kNone;
      EnterStoppingLeftovers();
    }
    if (state_ == State::kStoppingCommand) {
      if (request_ != ExitRequest::kSigterm) kill(pid_, SIGTERM);
      kill(pid_, SIGCONT);
      return;
    }
    const std::vector<Process> remaining = Remaining();
    for (const int signal : {SIGTERM, SIGCONT}) {  // a stopped process could not handle SIGTERM
      kill(0, signal);
      for (const Process& process : remaining) {
        if (process.group != self_.group) SendSignal(process, signal);
      }
    }
  }

  void KillAll() {
    // One signal for the whole group leaves its members no time to fork.
    if (LeaveGroup()) kill(-own_group_, SIGKILL);
    end_.survivors = !KillDescendants(Daemons());
  }

  int Finish(int status) {
    ReturnTerminal();
    if (setup_.watcher >= 0 && !end_.survivors) {
      send(setup_.watcher, &watcher_link::kWorkEnded, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    end_.status = status;
    Send({.kind = FromGuardian::kEnded, .end = end_});
    return 0;
  }

  void ReturnTerminal() {
    if (terminal_.InForeground(own_group_)) terminal_.PutInForeground(tool_group_);
  }

  void Send(const FromGuardian& message) {
    if (!tool_gone_) send(link_, &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL);
  }

  const int link_;
  char* const* const command_;
  const Process self_ = ThisProcess();
  const pid_t own_group_ = getpgrp();
  const pid_t tool_ = getppid();
  const pid_t tool_group_ = getpgid(tool_);
  const Terminal terminal_;
  GuardianSetup setup_;
  State state_ = State::kRunning;
  ExitRequest request_ = ExitRequest::kNone;
  pid_t pid_ = -1;
  int command_status_ = kSignalBase + SIGKILL;  // unless it exits before KillAll
  nanoseconds until_{0};
  std::optional<nanoseconds> paused_until_;  // later renewals do not count for a paused service
  nanoseconds ttl_{0};
  nanoseconds end_by_ = nanoseconds::max();  // also if the hold lasts longer
  nanoseconds linger_until_ = nanoseconds::max();
  bool tool_gone_ = false;
  bool lost_ = false;
  bool stop_ = false;
  bool exited_ = false;  // the command was not terminated by a signal
  CommandEnd end_;
};

}  // namespace

int RunGuardian(char* const* arguments) {
  const int link = arguments[0] == nullptr ? -1 : std::atoi(arguments[0]);
  int type = 0;
  socklen_t size = sizeof type;
  const bool started_by_tool = getsockopt(link, SOL_SOCKET, SO_TYPE, &type, &size) == 0 &&
                               type == SOCK_SEQPACKET && getpgrp() == getpid();
  if (!started_by_tool || arguments[1] == nullptr) {
    std::fputs(
        "Error: `guard` is internal to `elect run` and `lock run`, and cannot be run directly\n",
        stderr);
    return kCannotRun;
  }
  fcntl(link, F_SETFD, FD_CLOEXEC);
  return Guardian(link, arguments + 1).Run();
}

}  // namespace conclave::ctl
