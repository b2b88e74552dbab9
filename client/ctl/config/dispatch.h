// Runs a `config` command with the checks that all of them share. RunTool calls it after it has
// parsed the flags. One thread.
#pragma once

#include "client/ctl/command.h"

namespace conclave::ctl {

// Resolves the repeated flags in `app`, warns of those without effect, and runs the command.
// If it fails because a document does not exist, the Failure suggests a similar name.
int RunConfigCommand(CLI::App& app, Command& command, Tool& tool, const Words& words);

}  // namespace conclave::ctl
