// etcd's JSON gateway: every method of the dispatch table by plain HTTP, as api.md shows
// it. What comes in is a Call like those of gRPC, so it passes the same admission.
#pragma once

#include <vector>

#include "server/http2/http_route.h"

namespace conclave::server {

// For ServerContext, which needs methods then.
std::vector<HttpRoute> GatewayRoutes();

}  // namespace conclave::server
