// --force-new-cluster: makes a cluster of one member out of what it holds, when the others are gone
// for good. Its log gets entries that remove them, in one record, so that a crash leaves all of
// that or nothing. Everything in this member's log counts as committed from then on. Acknowledged
// writes that had not reached this member are lost. Pure functions, any lane.
#pragma once

#include <optional>

#include "absl/status/statusor.h"
#include "base/types.h"
#include "kvstore/store.h"
#include "raft/core/core.h"
#include "server/stages/recovery.h"

namespace conclave::server {

// What is to be appended to the log; nothing if `self` is the only member already.
// FailedPrecondition if damage has cost it part of its log or its state.
absl::StatusOr<std::optional<raft::AppendTask>> TaskOfNewCluster(const Recovered& recovered,
                                                                 const kv::Store& store,
                                                                 raft::NodeId self);

// What a member's store and log together show of its cluster's membership.
struct MembershipHistory {
  bool alone = false;         // the member is the only one
  bool reconfigured = false;  // the membership has changed, or the cluster was restored
  bool has_roster = false;
};
MembershipHistory HistoryOf(const Recovered& recovered, const kv::Store& store, raft::NodeId self);

}  // namespace conclave::server
