#include "client/ctl/guard/signals.h"

#include <sys/signalfd.h>
#include <unistd.h>

namespace conclave::ctl {

Signals::Signals(Set set) : set_(set) {
  sigemptyset(&inherited_.ignored);
  for (int signal = 1; signal < NSIG; ++signal) {
    struct sigaction action {};
    if (sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN) {
      sigaddset(&inherited_.ignored, signal);
    }
  }
  std::signal(SIGCHLD, SIG_DFL);

  sigset_t taken;
  sigemptyset(&taken);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&taken, signal);
  if (set == Set::kForwarded) {
    // Ignored signals are forwarded too: the command ignores them unless it installs a handler.
    for (const int signal : {SIGQUIT, SIGABRT, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH, SIGPWR}) {
      sigaddset(&taken, signal);
    }
    for (int signal = SIGRTMIN; signal <= SIGRTMAX; ++signal) sigaddset(&taken, signal);
  } else if (set == Set::kInterrupts && sigismember(&inherited_.ignored, SIGHUP) == 1) {
    sigdelset(&taken, SIGHUP);
  }
  pthread_sigmask(SIG_BLOCK, &taken, &inherited_.blocked);
  if (set == Set::kReloadable) sigdelset(&taken, SIGHUP);
  fd_ = signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC);
}

Signals::~Signals() {
  if (fd_ >= 0) close(fd_);
  TakeReload();
  // A late signal must not replace the exit status of a wrapper's command.
  if (set_ != Set::kForwarded) pthread_sigmask(SIG_SETMASK, &inherited_.blocked, nullptr);
}

std::optional<int> Signals::Take() const {
  signalfd_siginfo info{};
  if (read(fd_, &info, sizeof info) != sizeof info) return std::nullopt;
  return static_cast<int>(info.ssi_signo);
}

bool Signals::TakeReload() const {
  sigset_t reload;
  sigemptyset(&reload);
  sigaddset(&reload, SIGHUP);
  const timespec at_once{};
  return set_ == Set::kReloadable && sigtimedwait(&reload, nullptr, &at_once) == SIGHUP;
}

bool Signals::IsFatal(int signal) const {
  return signal != SIGWINCH && sigismember(&inherited_.ignored, signal) != 1 &&
         sigismember(&inherited_.blocked, signal) != 1;
}

}  // namespace conclave::ctl
