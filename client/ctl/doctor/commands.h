// The commands `doctor`, which looks for faults in a cluster, and `usage`, which shows the number
// and size of the keys by prefix.
#pragma once

#include <memory>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns `conclavectl doctor`.
std::unique_ptr<Command> MakeDoctorCommand();
// Returns `conclavectl usage`.
std::unique_ptr<Command> MakeUsageCommand();

}  // namespace conclave::ctl
