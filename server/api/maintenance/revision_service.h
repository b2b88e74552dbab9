// conclavepb.Revision: raises the cluster's revision, so that its fencing tokens exceed those of a
// cluster that it replaces. On the main event loop.
#pragma once

#include "server/api/common/service.h"

namespace conclave::server {

// Adds the method Raise.
void AddRevisionService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
