// The service conclavepb.Znodes, which shows the ZooKeeper tree and its sessions to the console.
// The main event loop only takes a view of the store, and a read executor does the rest.
#pragma once

#include "server/rpc/dispatch.h"

namespace conclave::server {

struct ApiContext;

// Adds conclavepb.Znodes/Get and conclavepb.Znodes/Sessions to `table`.
void AddZnodeService(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
