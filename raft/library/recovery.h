// Recovers a cluster from one member, by appending an entry that removes all others and changes the
// cluster ID of its hellos.
#pragma once

#include <cstdint>
#include "absl/status/statusor.h"
#include "raft/library/host.h"
#include "raft/library/storage.h"

namespace conclave::raft::library {

// Implements Node::Recover, and opens `storage` for it. Blocks, and runs the main event loop.
absl::StatusOr<uint64_t> RecoverCluster(const Host& host, Storage& storage);

}  // namespace conclave::raft::library
