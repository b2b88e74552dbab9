// The time limit of a snapshot transfer, to a peer or to a client. A transfer keeps old files from
// being deleted, but an aborted one restarts from scratch, so a slow link must be able to finish.
#pragma once

#include <cstdint>

#include "base/time.h"

namespace conclave::server {

// Returns `base`, plus `base` for each 512 MiB of the snapshot. With an hour, 1.2 Mbit/s is enough
// for any size.
constexpr Duration TransferTimeMax(Duration base, uint64_t snapshot_bytes) {
  return base + base / 512 * static_cast<int64_t>(snapshot_bytes >> 20);
}

}  // namespace conclave::server
