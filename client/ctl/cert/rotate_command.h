// `conclavectl cert rotate`: replaces both CAs in three steps, one for each run.
// It takes a step only after the members have loaded the previous one.
#pragma once

#include <memory>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns the command.
std::unique_ptr<Command> MakeCertRotateCommand();

}  // namespace conclave::ctl
