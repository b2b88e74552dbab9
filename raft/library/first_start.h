// Decides what a member with an empty directory is: a founder of a new cluster, an added member, or
// one that has lost its data and must not vote again. Blocks, and runs the main event loop.
#pragma once

#include <map>
#include <string>
#include "absl/status/statusor.h"
#include "raft/library/host.h"
#include "raft/library/member_table.h"

namespace conclave::raft::library {

using Replies = std::map<std::string, absl::StatusOr<MemberTable>>;  // by address

// Returns Options::members, and the other members of `table`.
Addresses AddressesOf(const Options& options, const MemberTable& table = {});

// Asks the other `members` for their tables, until all have answered or failed. A member that
// stays silent gets DeadlineExceeded, after several seconds even if request_timeout is shorter.
Replies AskMembers(const Host& host, const Addresses& members);

// Returns the table of this member's cluster, of which it is a founder only if `may_found`. Returns
// FailedPrecondition if the cluster does not expect this member, and Unavailable if it cannot
// listen, or no member answers a join.
absl::StatusOr<MemberTable> FindCluster(const Host& host, bool may_found);

}  // namespace conclave::raft::library
