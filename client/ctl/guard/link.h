// What the tool and the guardian of its command tell each other, over a socket that keeps messages
// whole. Both ends are one program, so the structures travel as they are.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>

#include "client/ctl/guard/guarded_command.h"
#include "client/ctl/guard/signals.h"

namespace conclave::ctl {

// The first message to the guardian.
struct GuardianSetup {
  InheritedSignals signals;
  std::int64_t linger_ns = 0;  // see CommandToGuard::linger
  std::int32_t watcher = -1;   // see CommandToGuard::watcher
  ProcessRules rules = {};
};

struct ToGuardian {
  enum Kind : std::int32_t {
    kHeld,           // the hold lasts until `until`
    kLost,           // it is gone, and somebody else may have it
    kSignal,         // the tool got `signal`: it is for the command
    kSignalWorkers,  // only the command's first process has received `signal` directly
    kDelivered,      // all its processes have
    kContinue,       // the shell lets a stopped job go on
    kStop,           // the command must end, but the hold still lasts, and may be renewed
  };
  Kind kind = kHeld;
  std::int32_t signal = 0;
  std::int64_t until_ns = 0;  // on CLOCK_BOOTTIME
  std::int64_t ttl_ns = 0;
};

struct FromGuardian {
  enum Kind : std::int32_t {
    kStarted,  // the command's process is `command`
    kStopped,  // by the terminal: the tool should stop as well
    kEnded,    // the last message
  };
  Kind kind = kEnded;
  pid_t command = -1;
  CommandEnd end = {};
};

// Returns true for the signals with which a user asks a command to exit.
inline bool AsksToExit(int signal) {
  return signal == SIGINT || signal == SIGTERM || signal == SIGQUIT;
}

// How long before the end of a hold its command is asked to end, and is killed.
struct Margins {
  std::chrono::nanoseconds ask;
  std::chrono::nanoseconds kill;
};

// A command gets half of the third at least for an orderly end, however short the TTL.
inline Margins MarginsOf(std::chrono::nanoseconds ttl) {
  return {ttl / 3, std::min<std::chrono::nanoseconds>(std::chrono::milliseconds(500), ttl / 6)};
}

// The clock that goes on while the machine sleeps, as the store's does.
inline std::chrono::nanoseconds BootTime() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace conclave::ctl
