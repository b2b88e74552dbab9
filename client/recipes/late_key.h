// Deletes a queue key that appears after its request was cancelled or timed out. On a shared
// session such a key would block the queue until the session ends. Lane only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "client/core/core.h"
#include "client/core/lease.h"

namespace conclave::core {

// Deletes the key if it has this create revision, or whichever it has now if `token` is 0. The
// deletion is always conditional, so a delayed copy of it cannot hit a later key of that name.
// Also deletes `marker` (Place::Where), unless it is empty or the user may no longer write it.
Co<absl::Status> DeleteQueueKey(Core& core, std::string key, std::string marker, int64_t token,
                                Duration timeout);

// Watches the key for some minutes, and deletes it whenever it exists while no place occupies it.
// Does not keep the lease alive.
void SweepLateKey(Core& core, const std::shared_ptr<Lease>& lease, const std::string& key,
                  const std::string& marker);

}  // namespace conclave::core
