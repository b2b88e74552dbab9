// Decides which callers a member accepts, from the data IDs that both have recorded
// (docs/internals/storage.md). Pure functions, any thread.
#pragma once

#include <cstdint>
#include <string>
#include "raft/library/member_table.h"
#include "raft/transport/tcp/handshake.h"

namespace conclave::raft::library {

// Returns the ID of a directory or a recovery that begins at this time.
uint64_t NewDataId(int64_t wall_milliseconds, uint64_t random);

// Returns the part of `table` that a hello to `peer` carries.
std::string ClaimFor(const MemberTable& table, NodeId peer);

// Returns true if the sender of `hello` was in this cluster before its last recovery.
bool PredatesRecovery(MemberTable table, const server::Hello& hello);

struct Admission {
  std::string rejection = {};  // empty if the caller may connect
  // The caller knows earlier data of this member or of a founder, so this member's data was created
  // after a loss.
  bool proves_loss = false;
};

// Checks the sender of `hello`, which may have another cluster ID. `table` must have the data ID of
// `self`.
Admission Admit(const MemberTable& table, NodeId self, const server::Hello& hello);

}  // namespace conclave::raft::library
