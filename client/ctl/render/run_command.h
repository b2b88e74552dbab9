// Runs a short command, such as a check or a reload, in its own process group, with a time limit.
// Unlike guard/guarded_command.h it is not tied to a lease, and any thread may call it.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/ctl/guard/signals.h"

namespace conclave::ctl {

struct ShortCommand {
  std::string name;                    // for messages: "the check"
  std::vector<std::string> arguments;  // the program first
  std::string input = {};              // its standard input
  bool capture = false;                // its output goes into the error, not to the tool's output
  std::chrono::nanoseconds limit{0};   // 0: none
};

// Starts a process group and returns its ID. A negative `output` leaves the tool's own.
absl::StatusOr<pid_t> SpawnGroup(const std::vector<std::string>& arguments, int input, int output,
                                 const Signals& signals);

// Returns true if a signal is pending. It stays pending.
bool IsInterrupted(const Signals& signals);

// Blocks until the command exits, and returns an error unless its status is 0. At the time limit or
// on a signal it terminates the process group. Cancelled: a signal is pending.
absl::Status RunShortCommand(const ShortCommand& command, const Signals& signals);

}  // namespace conclave::ctl
