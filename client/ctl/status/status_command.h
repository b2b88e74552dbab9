// `conclavectl status`: asks every member, and prints a summary of the cluster.
// One thread.
#pragma once

#include <memory>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns a new instance of the command.
std::unique_ptr<Command> MakeStatusCommand();

}  // namespace conclave::ctl
