// The maintenance services that Conclave adds to etcd's. Each function adds one of them to a
// member's dispatch table.
#pragma once

#include "server/api/common/service.h"

namespace conclave::server {

// ---- backup_service.cc ----
// conclavepb.Backup (kvstore/proto/backup.proto): the one call that the backup agent needs besides
// snapshots and watches. On the raft lane.

// Adds the service's method to `table`.
void AddBackupService(DispatchTable& table, const ApiContext& context);

// ---- revision_service.cc ----
// conclavepb.Revision: raises the cluster's revision, so that its fencing tokens exceed those of a
// cluster that it replaces. On the main event loop.

// Adds the method Raise.
void AddRevisionService(DispatchTable& table, const ApiContext& context);

// ---- roster_service.cc ----
// conclavepb.Roster: the target size, read replicas and spares of a cluster that was started with
// --join. On the main event loop.

// Adds the methods Get and Resize.
void AddRosterService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
