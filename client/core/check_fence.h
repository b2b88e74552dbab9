// Client::Check, which decides from the keys of a queue (recipes/queue.h) whether a fence belongs
// to a holder. If the keys fit both a holder and a waiter, the fence is valid. Lane only.
#pragma once

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/fence.h"

namespace conclave::core {

// The first value of an RwMutex's keys. It distinguishes the RwMutex "db" from two independent
// mutexes "db/read" and "db/write".
inline constexpr char kRwMutexValue[] = "rwmutex";

// Returns true if the fence's key has the token as its create revision, and is no waiter in a
// queue. Fails as a read does.
Co<absl::StatusOr<bool>> Check(Core& core, Fence fence, Duration timeout);

}  // namespace conclave::core
