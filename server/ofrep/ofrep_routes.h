// OpenFeature's remote evaluation protocol (feature-flags.md). Each request becomes a call of
// conclavepb.Flags/Evaluate, so it passes the same admission as gRPC. On the connection's lane.
#pragma once

#include <vector>

#include "server/http2/http_route.h"

namespace conclave::server {

// Returns the routes below /ofrep/v1/. They need a ServerContext with methods.
std::vector<HttpRoute> OfrepRoutes();

}  // namespace conclave::server
