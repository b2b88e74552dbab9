// --memory-mlock: keeps the process's memory from being swapped out. Called once by main, before
// other threads run.
#pragma once

#include "absl/status/status.h"

namespace conclave::server {

// From now on each page stays in memory once it was used. FailedPrecondition if the system does not
// let this process have as much as it may come to need, for then it would run out of it later.
absl::Status LockMemory();

}  // namespace conclave::server
