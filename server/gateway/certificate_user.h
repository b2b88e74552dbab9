// Decides whether the client certificate of an HTTP request identifies its user, for OFREP and
// /v3/config (docs/decisions/0019-pages-of-other-sites.md). Any thread.
#pragma once

#include "server/http2/http_route.h"
#include "server/http2/options.h"

namespace conclave::server {

// Returns true if --config-cert-auth is set and a program other than a browser has presented a
// certificate. Logs a warning the first time that such a request has passed through a proxy.
bool CertificateNamesUser(const HttpOptions& options, const HttpRequest& request);

}  // namespace conclave::server
