// The limits of a snapshot transfer. A transfer keeps old files and log entries from being deleted,
// but an aborted one restarts from scratch, so a slow link must be able to finish.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace conclave::server {

// Returns `base`, plus `base` for each 512 MiB of the snapshot. With an hour, 1.2 Mbit/s is enough
// for any size.
constexpr Duration TransferTimeMax(Duration base, uint64_t snapshot_bytes) {
  return base + base / 512 * static_cast<int64_t>(snapshot_bytes >> 20);
}

// Returns how many bytes of log entries may wait for a transfer: `base`, or as many as it has
// `transferred`, up to `ceiling`. A link that is faster than the writes therefore finishes. On a
// slower link the member could not catch up anyway.
constexpr uint64_t TransferLogMax(uint64_t base, uint64_t transferred, uint64_t ceiling) {
  return std::max(base, std::min(transferred, ceiling));
}

}  // namespace conclave::server
