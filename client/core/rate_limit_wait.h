// Makes a client's calls wait for a rate limit, for programs that send several requests for one
// task. Such a task could otherwise exceed the limit by itself, however often it is repeated.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "base/time.h"
#include "conclave/client.h"

namespace conclave::core {

// Returns the pause that the error of a rate limit asks for, or a default if it names none.
Duration RateLimitPause(const absl::Status& status);

// From now on a call that a rate limit rejects is repeated after that pause. The pauses of one call
// may take as long as its time limit, and do not count towards it. `on_wait` runs on the lane
// before each pause. Any thread.
void WaitForRateLimits(const Client& client, std::function<void(const absl::Status&)> on_wait);

}  // namespace conclave::core
