// Detects signals that a service manager sends to every process, as systemd does. The command has
// such a signal already. The witness is an idle `cat` with all signals blocked. The guardian cannot
// serve, because `pidof conclavectl` selects it without the command. One thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>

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
  void Poll();
  // Returns true once if the witness has received the signal around `time`, on CLOCK_BOOTTIME.
  bool Take(int signal, std::chrono::nanoseconds time);

 private:
  void Start();
  void Stop();

  pid_t pid_ = -1;
  ScopedFd input_;  // the witness exits when this is closed
  std::map<int, std::chrono::nanoseconds> received_;
};

}  // namespace conclave::ctl
