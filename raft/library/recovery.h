// Recovers a cluster from one member, by appending an entry that removes all others and changes the
// cluster ID of its hellos. Users may fence with terms and indexes, and the lost members may have
// had higher ones. So both continue from the clock: terms from its seconds, and indexes from its
// microseconds.
#pragma once

#include <cstdint>
#include "absl/status/statusor.h"
#include "raft/library/host.h"
#include "raft/library/storage.h"

namespace conclave::raft::library {

// Implements Node::Recover, and opens `storage` for it. Blocks, and runs the main event loop.
absl::StatusOr<uint64_t> RecoverCluster(const Host& host, Storage& storage);

// Restores the snapshot of the open `storage` into `user`. The first start after a recovery also
// applies the log, and replaces it with a snapshot at the raised index. That needs the user's code,
// which Recover lacks. Returns the error of Restore, Save or the disk. Apply executor.
absl::Status LoadState(const Host& host, Storage& storage, StateMachine& user);

}  // namespace conclave::raft::library
