// Runs a command that may only run while a lock or leadership is held: the tool's side of the
// guardian (guardian.h).
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/guard/signals.h"

namespace conclave::ctl {

// How the guardian treats the command's processes.
struct ProcessRules {
  // Daemons end with the command, a pause counts against the TTL, and a signal that a service
  // manager has sent to every process is not repeated.
  bool is_service = false;
  bool signal_main_only = false;
};

struct CommandToGuard {
  std::vector<std::string> arguments;                            // the program first
  std::vector<std::pair<std::string, std::string>> environment;  // beside the tool's own
  bool has_input = true;  // false: its standard input is empty
  // How long the processes that the command leaves behind, such as log filters, may take to finish.
  std::chrono::milliseconds linger = std::chrono::seconds(5);
  // The socket to the watcher of fast failover (client/core/watcher_link.h), or -1.
  int watcher = -1;
  // Called often, until the command has ended. Once it returns true, the command is asked to exit.
  // It is killed only at the end of the hold.
  std::function<bool(pid_t guardian)> should_stop = [](pid_t) { return false; };
  // Called for each signal that is forwarded to the command.
  std::function<void(int signal)> on_signal = [](int) {};
  ProcessRules rules = {};
};

struct CommandEnd {
  int status = 0;          // its exit status, or 128 and the signal
  bool lost = false;       // it was made to end, for the hold was running out
  bool cut_short = false;  // processes that it left behind did not finish, and were terminated
  bool survivors = false;  // some of its processes could not be killed
};

// `time_left` says how long the hold certainly lasts; 0 once it is lost. It is asked often. Signals
// that the tool gets meanwhile go to the command. Needs the process's first thread.
absl::StatusOr<CommandEnd> RunGuarded(const CommandToGuard& command, const Signals& signals,
                                      std::chrono::milliseconds ttl,
                                      const std::function<std::chrono::milliseconds()>& time_left);

}  // namespace conclave::ctl
