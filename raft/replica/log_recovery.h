// Matches the log that a member finds on disk with its state machine, and returns what the core
// starts from. Used once per run of a member, before its replica is created.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "raft/core/core.h"
#include "raft/replica/state_machine.h"
#include "raft/wal/wal.h"

namespace conclave::server {

struct Recovered {
  raft::RecoveredState core;
  // The state machine is older than the log's first entry, so a snapshot has to replace it.
  bool state_lost = false;
};

// Returns true if the newest configuration in the log has a voter other than `member`.
bool HasOtherVoters(const raft::WalContents& found, raft::NodeId member);

// Returns the state of a member whose state machine is at `position`. `installed` says that it was
// installed from a snapshot, and has applied nothing since.
//
// If the log does not contain that position, it restarts there in two cases: a crash came between
// the installation and the log's reset (snapshots.md), or the end of the log is known to be lost.
// If the log begins too late and there are other voters, the state is lost. Otherwise returns
// DataLoss, ending in `remedy`, because this member's votes or acknowledged entries are missing.
absl::StatusOr<Recovered> RecoverLog(raft::WalContents found, const StatePosition& position,
                                     bool installed, raft::NodeId member, std::string_view remedy);

}  // namespace conclave::server
