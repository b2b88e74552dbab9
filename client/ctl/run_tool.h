// The tool from its command line to its exit status: finds the command, reads the flags, runs it
// and says what went wrong.
#pragma once

#include <string>
#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns every command of the tool.
std::vector<CommandEntry> AllCommands();

// `arguments` are those of main, without the program's name.
int RunTool(const std::vector<std::string>& arguments);

}  // namespace conclave::ctl
