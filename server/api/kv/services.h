// The services that let tools and the console browse the store. Each function adds one of them to a
// member's dispatch table.
#pragma once

#include "server/rpc/dispatch.h"

namespace conclave::server {

struct ApiContext;

// ---- usage_service.cc ----
// The service conclavepb.Usage, which sums keys and bytes by prefix. The main event loop only takes
// a view of the store, and a read executor does the rest.

// Adds conclavepb.Usage/Get to `table`.
void AddUsageService(DispatchTable& table, const ApiContext& context);

// ---- znode_service.cc ----
// The service conclavepb.Znodes, which shows the ZooKeeper tree and its sessions to the console.
// The main event loop only takes a view of the store, and a read executor does the rest.

// Adds conclavepb.Znodes/Get and conclavepb.Znodes/Sessions to `table`.
void AddZnodeService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
