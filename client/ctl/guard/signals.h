// Turns signals into events on a descriptor. Create it before any thread, because threads inherit
// the signal mask. It also restores the default action of SIGCHLD, so that children can be waited
// for. One thread.
#pragma once

#include <csignal>
#include <optional>

namespace conclave::ctl {

// The signal state that this process was started with, and that its command must inherit.
struct InheritedSignals {
  sigset_t blocked{};
  sigset_t ignored{};
};

class Signals {
 public:
  enum class Set {
    kInterrupts,  // SIGINT, SIGTERM, and SIGHUP unless it is ignored
    kReloadable,  // SIGINT and SIGTERM; SIGHUP is left for TakeReload
    kForwarded,   // all signals that a wrapper forwards; they stay blocked until the process exits
  };

  explicit Signals(Set set = Set::kInterrupts);
  ~Signals();
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

  // Returns a descriptor that is readable while a signal is pending.
  int fd() const { return fd_; }
  // Returns the next pending signal, if there is one.
  std::optional<int> Take() const;
  // With kReloadable, returns true if SIGHUP has arrived since the last call.
  bool TakeReload() const;
  // Returns true if the signal would have terminated this process in its inherited state.
  bool IsFatal(int signal) const;
  const InheritedSignals& inherited() const { return inherited_; }

 private:
  const Set set_;
  InheritedSignals inherited_;
  int fd_ = -1;
};

}  // namespace conclave::ctl
