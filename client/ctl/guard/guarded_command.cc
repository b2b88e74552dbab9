#include "client/ctl/guard/guarded_command.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <deque>
#include <optional>
#include <string_view>

#include "base/posix_launcher.h"
#include "base/posix_scoped_fd.h"
#include "client/core/watcher_link.h"
#include "client/ctl/guard/descendants.h"
#include "client/ctl/guard/link.h"
#include "client/ctl/guard/signal_witness.h"
#include "client/ctl/guard/terminal.h"

extern char** environ;

namespace conclave::ctl {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

// How often the hold is looked at. A loss is passed on this much later at most.
constexpr milliseconds kLookEvery{100};

std::vector<std::string> EnvironmentOf(const CommandToGuard& command) {
  std::vector<std::string> all;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text(*variable);
    const std::string_view name = text.substr(0, text.find('='));
    const bool replaced = std::any_of(command.environment.begin(), command.environment.end(),
                                      [name](const auto& added) { return added.first == name; });
    if (!replaced) all.emplace_back(text);
  }
  for (const auto& [name, value] : command.environment) all.push_back(name + "=" + value);
  return all;
}

class Supervisor {
 public:
  Supervisor(const Signals& signals, milliseconds ttl,
             const std::function<milliseconds()>& time_left)
      : signals_(signals), ttl_(ttl), time_left_(time_left) {}

  absl::Status Start(const CommandToGuard& command) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
      return absl::ErrnoToStatus(errno, "cannot make a socket pair");
    }
    link_.Reset(ends[0]);
    // If the guardian is killed, this process adopts the command's processes and kills them.
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    if (command.rules.is_service) witness_.emplace();
    unrelated_ = Descendants([](const Process&) { return false; });
    Send(GuardianSetup{.signals = signals_.inherited(),
                       .linger_ns = nanoseconds(command.linger).count(),
                       .watcher = command.watcher,

                       .rules = command.rules});
    if (command.watcher >= 0 &&
        send(command.watcher, &watcher_link::kWorkStarted, 1, MSG_NOSIGNAL) != 1 &&
        errno != EPIPE && errno != ECONNRESET) {  // a dead watcher revokes nothing
      absl::Status failed = absl::ErrnoToStatus(errno, "cannot notify the failover watcher");
      close(ends[1]);
      return failed;
    }
    LookAtHold();  // the guardian begins once it knows how long the hold lasts
    const int error = Spawn(command, ends[1]);
    close(ends[1]);
    return error == 0 ? absl::OkStatus()
                      : absl::ErrnoToStatus(error, "cannot start the command's guardian");
  }

  CommandEnd Wait(const CommandToGuard& command) {
    bool stop_sent = false;
    while (true) {
      pollfd events[] = {{link_.get(), POLLIN, 0}, {signals_.fd(), POLLIN, 0}};
      poll(events, std::size(events),
           static_cast<int>(kLookEvery.count()) / (held_back_.empty() ? 1 : 10));
      LookAtHold();
      if (command.should_stop(guardian_) && !stop_sent) {
        Send(ToGuardian{.kind = ToGuardian::kStop});
        stop_sent = true;
      }
      ForwardSignals(command);
      FromGuardian message;
      const ssize_t size = recv(link_.get(), &message, sizeof message, MSG_DONTWAIT);
      if (size < 0 && (errno == EAGAIN || errno == EINTR)) {
        if (GuardianIsLate()) return KillAll(/*lost=*/true);
        continue;
      }
      // The guardian can exit with unread messages. That error precedes its last message.
      if (size < 0 && errno == ECONNRESET) continue;
      if (size != sizeof message) return KillAll(lost_at_.has_value());  // the guardian was killed
      if (message.kind == FromGuardian::kStarted) {
        command_ = message.command;
        continue;
      }
      if (message.kind == FromGuardian::kEnded) {
        kill(guardian_, SIGKILL);  // it has nothing left to do, and might be stopped
        waitpid(guardian_, nullptr, 0);
        return message.end;
      }
      // All of the tool's group stop, as if the terminal had told them. It goes on here when the
      // shell says so; at once, if there is no shell that could.
      kill(0, SIGTSTP);
      // Without a shell the command would stop again at once, in a busy loop.
      poll(nullptr, 0, static_cast<int>(kLookEvery.count()));
      Send(ToGuardian{.kind = ToGuardian::kContinue});
    }
  }

 private:
  int Spawn(const CommandToGuard& command, int link) {
    // With another name, it survives a signal to all processes that are called conclavectl.
    std::vector<std::string> arguments{"conclave-guardian", "guard", std::to_string(link)};
    arguments.insert(arguments.end(), command.arguments.begin(), command.arguments.end());
    Launcher launcher;
    launcher.SetEnvironment(EnvironmentOf(command));
    launcher.Pass(link, link);  // clears FD_CLOEXEC
    if (command.watcher >= 0) launcher.Pass(command.watcher, command.watcher);
    if (!command.has_input) launcher.Open("/dev/null", O_RDONLY, STDIN_FILENO);
    launcher.NewProcessGroup();
    // Signals for the command's group reach the guardian too, and must not terminate it.
    launcher.BlockAllSignals();
    return launcher.Start("/proc/self/exe", std::move(arguments), guardian_);
  }

  void ForwardSignals(const CommandToGuard& command) {
    while (const std::optional<int> signal = signals_.Take())
      held_back_.emplace_back(*signal, BootTime());
    const nanoseconds now = BootTime();
    if (witness_) witness_->Poll(command_);
    for (; !held_back_.empty(); held_back_.pop_front()) {
      const auto [signal, time] = held_back_.front();
      using Receivers = SignalWitness::Receivers;
      const Receivers receivers = witness_ ? witness_->Take(signal, time, now) : Receivers::kNone;
      if (witness_ && receivers == Receivers::kNone && now < time + SignalWitness::kWindow) return;
      ToGuardian message{.kind = ToGuardian::kSignal, .signal = signal};
      if (receivers == Receivers::kCommand) message.kind = ToGuardian::kSignalWorkers;
      if (receivers == Receivers::kAll) message.kind = ToGuardian::kDelivered;
      Send(message);
      command.on_signal(signal);
    }
  }

  void LookAtHold() {
    // The clock first: whatever happens in between must not make the hold look longer.
    const nanoseconds now = BootTime();
    const milliseconds left = time_left_();
    if (left > milliseconds(0)) {
      const nanoseconds until = now + left;
      if (until <= told_until_ + milliseconds(1)) return;  // no keepalive since
      told_until_ = until;
      ttl_ = std::max(ttl_, left);  // the store may have raised it
      Send(ToGuardian{.kind = ToGuardian::kHeld,
                      .until_ns = until.count(),
                      .ttl_ns = nanoseconds(ttl_).count()});
    } else if (!lost_at_) {
      lost_at_ = now;
      Send(ToGuardian{.kind = ToGuardian::kLost});
    }
  }

  // Returns true once the guardian should have sent SIGKILL. It may be stopped, so this process
  // does not wait for it.
  bool GuardianIsLate() const {
    const nanoseconds margin = MarginsOf(ttl_).kill;
    const nanoseconds now = BootTime();
    return now > told_until_ - margin || (lost_at_ && now > *lost_at_ + margin);
  }

  template <typename Message>
  void Send(const Message& message) {
    send(link_.get(), &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL);
  }

  // Kills the guardian and all processes of the command.
  CommandEnd KillAll(bool lost) {
    kill(-guardian_, SIGKILL);  // it has not been reaped, so no other group can have its number
    const bool all_gone = KillDescendants([this](const Process& child) {
      // The command starts in the guardian's group, so an orphan in this group is not its own.
      return child.group == getpgrp() ||
             std::any_of(unrelated_.begin(), unrelated_.end(),
                         [&child](const Process& other) { return other.IsSame(child); });
    });
    const Terminal terminal;
    if (terminal.InForeground(guardian_)) terminal.PutInForeground(getpgrp());
    return {.status = 128 + SIGKILL, .lost = lost, .survivors = !all_gone};
  }

  const Signals& signals_;
  milliseconds ttl_;
  const std::function<milliseconds()>& time_left_;
  ScopedFd link_;
  pid_t guardian_ = -1;
  pid_t command_ = -1;
  std::vector<Process> unrelated_;  // inherited through exec, such as the log filter of a script
  std::optional<SignalWitness> witness_;
  std::deque<std::pair<int, nanoseconds>> held_back_;  // signals, and when they arrived
  nanoseconds told_until_{0};
  std::optional<nanoseconds> lost_at_;
};

}  // namespace

absl::StatusOr<CommandEnd> RunGuarded(const CommandToGuard& command, const Signals& signals,
                                      milliseconds ttl,
                                      const std::function<milliseconds()>& time_left) {
  Supervisor supervisor(signals, ttl, time_left);
  if (absl::Status started = supervisor.Start(command); !started.ok()) return started;
  return supervisor.Wait(command);
}

}  // namespace conclave::ctl
