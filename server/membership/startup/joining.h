// What a member without data makes of what the members of a running cluster say (see
// etcd-v3-behaviour.md section 9.3): which of them it is, or why it must not start. Used at
// start-up by server/membership/startup/join.cc; pure functions, any lane. Every error is one line
// that names the flag.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"
#include "server/config/same_urls.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

// Of a member with --initial-cluster-state=existing and a checked config (CheckInitialCluster). As
// etcd, it finds itself by its peer URLs, and --initial-cluster must name exactly the members that
// the cluster has. InvalidArgument if it does not; what CheckNeverRan says. May ask `names`.
absl::StatusOr<Identity> JoiningIdentity(const ServerConfig& config,
                                         const peerpb::MembersResponse& cluster, HostNames& names);

// Returns the identity of the new member `id`, which `cluster` lists.
Identity IdentityIn(const peerpb::MembersResponse& cluster, raft::NodeId id, std::string name);

// What is to be said of a member that was started as one of a new cluster, while those that it
// names are in another one that runs: how to join that.
absl::Status ErrorOfRunningCluster(const ServerConfig& config,
                                   const peerpb::MembersResponse& cluster, HostNames& names);

// FailedPrecondition if the cluster has heard from a member of this id before: then that had a
// vote, and has acknowledged what is lost with its data. To come back as if it had never voted
// could undo what was committed, so it must be replaced by a new member. OK proves something only
// if `cluster` is up to date.
absl::Status CheckNeverRan(const ServerConfig& config, raft::NodeId member,
                           const peerpb::MembersResponse& cluster);

// CheckNeverRan of a member that the cluster was started with, or ErrorOfRemoved if it is not there
// any more.
absl::Status CheckMayStart(const ServerConfig& config, raft::NodeId member,
                           const peerpb::MembersResponse& cluster);

// What is to be said of a member without data that was removed.
absl::Status ErrorOfRemoved(const ServerConfig& config, raft::NodeId member);

}  // namespace conclave::server
