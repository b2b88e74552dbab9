// The commands for elections and locks that etcdctl does not have. hold_commands.cc lists them.
// They run on the process's first thread.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Return the commands `elect run`, `lock run` and `candidate`.
std::unique_ptr<Command> MakeElectRun();
std::unique_ptr<Command> MakeLockRun();
std::unique_ptr<Command> MakeCandidate();
// Returns the command `group join`.
std::unique_ptr<Command> MakeGroupJoin();

struct StepDownFlags {
  bool force = false;
  std::optional<std::chrono::nanoseconds> wait;
};

// Run `elect --status` and `elect --step-down`, and return the exit status. They throw Failure.
int PrintElection(Tool& tool, const std::string& name);
int AskToStepDown(Tool& tool, const std::string& name, const StepDownFlags& flags);
// Runs `elect --sidecar` until a signal arrives. Throws Failure if the folder is unusable.
int RunSidecar(Tool& tool);

}  // namespace conclave::ctl
