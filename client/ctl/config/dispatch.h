// Runs a `config` command with the checks that all of them share. RunTool calls it after it has
// parsed the flags. One thread.
#pragma once

#include "client/ctl/command.h"

namespace conclave::ctl {

// Warns of flags in `app` that have no effect, and runs the command. If it fails because a document
// does not exist, the Failure suggests a similar name.
int RunConfigCommand(const CLI::App& app, Command& command, Tool& tool, const Words& words);

}  // namespace conclave::ctl
