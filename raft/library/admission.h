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

// The part of a claim that releases up to e0efcbb0 neither send nor read.
struct ClaimExtension {
  bool peer_is_only_listed = false;  // it is in the sender's Options::members, but not in its data
  bool may_yield = false;            // the sender stops if the peer has earlier data (see Admit)
  std::string commits = {};          // RollbackGuard::ClaimFor
};

// Returns the part of `table` that a hello to `peer` carries.
std::string ClaimFor(const MemberTable& table, NodeId peer, const ClaimExtension& extension = {});

// Returns the extension in `hello`, whose `commits` may be padded with zeros.
ClaimExtension ExtensionOf(const server::Hello& hello);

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

// Returns true if the sender of `hello` runs a second cluster that has `self` as a member, and will
// not stop for it. Call it for a sender that is in Options::members, but not in `table`.
bool FormsSecondCluster(const MemberTable& table, NodeId self, const server::Hello& hello);

}  // namespace conclave::raft::library
