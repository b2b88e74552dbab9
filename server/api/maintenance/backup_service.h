// conclavepb.Backup (kvstore/proto/backup.proto): the one call that the backup agent needs besides
// snapshots and watches. On the raft lane.
#pragma once

#include "server/api/common/service.h"

namespace conclave::server {

// Adds the service's method to `table`.
void AddBackupService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
