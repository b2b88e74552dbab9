// Detects signals that a service manager sends to every process, as systemd does. The command has
// such a signal already. The witness is an idle `cat` with all signals blocked. The guardian cannot
// serve, because `pidof conclavectl` selects it without the command. A second `cat` repeats the
// command's command line, so `pkill -f` selects both or neither. One thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>
#include <string>

#include "base/posix_scoped_fd.h"

namespace conclave::ctl {

class SignalWitness {
 public:
  enum class Receivers { kNone, kCommand, kAll };

  // A service manager reaches all processes within this time.
  static constexpr std::chrono::milliseconds kWindow{100};

  // Detects nothing if `cat` cannot be started.
  SignalWitness() { Restart(plain_); }
  ~SignalWitness();
  SignalWitness(const SignalWitness&) = delete;
  SignalWitness& operator=(const SignalWitness&) = delete;

  // Records the signals that have arrived. Call it several times a second.
  // `command` is the command's process, or -1 if that is not known yet.
  void Poll(pid_t command);
  // Returns once which processes have received the signal around `time`, on CLOCK_BOOTTIME.
  Receivers Take(int signal, std::chrono::nanoseconds time, std::chrono::nanoseconds now);

 private:
  struct IdleProcess {
    pid_t pid = -1;
    ScopedFd input;  // the process exits when this is closed
    std::string title;
    std::map<int, std::chrono::nanoseconds> received;
  };

  // Records the process's pending signals, and restarts it if there are any.
  static void Collect(IdleProcess& process);
  // Restarts `titled_` if the command has changed its command line.
  void Follow(pid_t command);
  static void Restart(IdleProcess& process);
  static void Stop(IdleProcess& process);

  IdleProcess plain_;
  IdleProcess titled_;
  int title_changes_ = 0;
};

}  // namespace conclave::ctl
