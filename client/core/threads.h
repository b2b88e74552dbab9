// The client's environment in a real process: one thread for I/O and timers, one for callbacks once
// there are any, and gRPC's own. All of them block asynchronous signals.
#pragma once

#include <memory>

#include "client/core/environment.h"
#include "conclave/client.h"

namespace conclave::core {

// Returns a new environment. If this process was forked from one that had created an environment,
// starts no thread and returns one whose InForkedChild is true. Any thread.
std::unique_ptr<Environment> MakeThreads(const ClientOptions& options);

}  // namespace conclave::core
