// The service conclavepb.Usage, which sums keys and bytes by prefix. The main event loop only takes
// a view of the store, and a read executor does the rest.
#pragma once

#include "server/rpc/dispatch.h"

namespace conclave::server {

struct ApiContext;

// Adds conclavepb.Usage/Get to `table`.
void AddUsageService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
