// conclavepb.Roster: the target size, read replicas and spares of a cluster that was started with
// --join. On the main event loop.
#pragma once

#include "server/api/common/service.h"

namespace conclave::server {

// Adds the methods Get and Resize.
void AddRosterService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
