// Detects signals that a service manager sends to every process, as systemd does. The command has
// such a signal already. The witness is an idle `cat` with all signals blocked. The guardian cannot
// serve, because `pidof conclavectl` selects it without the command. The witness's argument
// repeats the command's command line, so `pkill -f` selects both or neither. One thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>
#include <string>

#include "base/posix_scoped_fd.h"

namespace conclave::ctl {

class SignalWitness {
 public:
  // A service manager reaches all processes within this time.
  static constexpr std::chrono::milliseconds kWindow{100};

  // Detects nothing if `cat` cannot be started.
  SignalWitness() { Start(); }
  ~SignalWitness() { Stop(); }
  SignalWitness(const SignalWitness&) = delete;
  SignalWitness& operator=(const SignalWitness&) = delete;

  // Records the signals that have arrived. Call it several times a second.
  // `command` is the command's process, or -1 if that is not known yet.
  void Poll(pid_t command);
  // Returns true once if the witness has received the signal around `time`, on CLOCK_BOOTTIME.
  bool Take(int signal, std::chrono::nanoseconds time);

 private:
  // Returns true if the command line has changed, so that the witness needs a restart.
  bool Follow(pid_t command);
  void Start();
  void Stop();

  pid_t pid_ = -1;
  std::string command_line_;
  int changes_ = 0;
  ScopedFd input_;  // the witness exits when this is closed
  std::map<int, std::chrono::nanoseconds> received_;
};

}  // namespace conclave::ctl
