// The plain HTTP endpoints of the client port that speak for the node: /health and /version
// (etcd-v3-wire.md section 8). The metrics endpoint is server/metrics' own. On the raft lane.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/api/common/service.h"
#include "server/http2/http_route.h"

namespace conclave::server {

// Told of every answer of /health.
using HealthObserver = std::function<void(bool healthy)>;

// The routes, for ServerContext. What `context` points to must outlive them.
std::vector<HttpRoute> HealthAndVersionRoutes(const ApiContext& context, HealthObserver observer);

// ---- http_query.cc ----
// The query of a plain HTTP request, taken apart for the routes of this folder. A pure function,
// any lane.

// "a=1&b" is {a, 1} and {b, ""}. Nothing is unescaped: no name or value of etcd needs it.
std::vector<std::pair<std::string, std::string>> ParseQuery(std::string_view query);

}  // namespace conclave::server
