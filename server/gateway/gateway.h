// etcd's JSON gateway: every method of the dispatch table by plain HTTP, as api.md shows
// it. What comes in is a Call like those of gRPC, so it passes the same admission.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/http2/http_route.h"
#include "server/http2/options.h"

namespace conclave::server {

// For ServerContext, which needs methods then.
std::vector<HttpRoute> GatewayRoutes();

// ---- gateway_methods.cc ----
// Which path of the JSON gateway calls which method (etcd-v3-wire.md section 2). A service that is
// added to the dispatch table is served here as soon as its line is. Immutable, any lane.

struct GatewayMethod {
  std::string path;  // "/etcdserverpb.KV/Range"
  // Of its messages: "etcdserverpb.RangeRequest". Empty if this program has none of them.
  std::string request_type = {};
  std::string response_type = {};
};

// The method behind "/v3/kv/range"; also with /v3beta/ and /v3alpha/, which older clients ask for.
// nullptr if there is none.
const GatewayMethod* FindGatewayMethod(std::string_view path);

// ---- gateway_errors.cc ----
// Errors as etcd's gateway answers them (etcd-v3-wire.md section 7.3), with the names of both of
// its generations: clients look for one or the other. Pure functions, any lane.

// Instead of a response.
HttpResponse GatewayError(const absl::Status& status);
// Of a method that answers with a stream, before and after its first message.
HttpResponse GatewayStreamError(const absl::Status& status);
std::string GatewayErrorLine(const absl::Status& status);

// ---- certificate_user.cc ----
// Decides whether the client certificate of an HTTP request identifies its user, for OFREP and
// /v3/config (docs/decisions/0019-pages-of-other-sites.md). Any thread.

// Returns true if --config-cert-auth is set and a program other than a browser has presented a
// certificate. Logs a warning the first time that such a request has passed through a proxy.
bool CertificateNamesUser(const HttpOptions& options, const HttpRequest& request);

}  // namespace conclave::server
