// `conclavectl cluster status` and `cluster resize`, for clusters whose members run with --join.
// One thread.
#pragma once

#include <memory>
#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns the commands of the group `cluster`.
std::vector<CommandEntry> RosterCommands();

// Returns a new instance of `cluster resize`.
std::unique_ptr<Command> MakeResizeCommand();

}  // namespace conclave::ctl
