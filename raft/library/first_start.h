// Decides what a member with an empty directory is: a founder of a new cluster, an added member, or
// one that has lost its data and must not vote again. Runs before the member's threads start.
#pragma once

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "conclave/raft.h"
#include "raft/library/member_table.h"

namespace conclave::raft::library {

// Returns Options::members.
Addresses AddressesOf(const Options& options);

// Asks the other members for their tables, and returns the founders of this member's cluster. Runs
// `loop` until they have answered or failed. Returns FailedPrecondition if the cluster does not
// expect this member, and Unavailable if no member answers a join. `names` resolves host names.
absl::StatusOr<Addresses> FindFounders(const Options& options, server::EventLoop* loop,
                                       Executor* names);

}  // namespace conclave::raft::library
