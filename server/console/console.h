// The web console (console.md): its files as pages below /console/, on the client port. They
// are read by browsers, which then call the JSON gateway like everybody else. Immutable, any lane.
#pragma once

#include <string_view>
#include <vector>

#include "server/http2/http_route.h"

namespace conclave::server {

// Returns the routes for ServerContext, including the redirect of browsers from "/". The page reads
// `read_only`, so that it offers no changes, and shows `version`.
std::vector<HttpRoute> ConsoleRoutes(bool read_only, std::string_view version);

// The gateway's routes, but what changes something is refused to pages of this member, which are
// the console's. Browsers tell whose page asks; other programs do not say that they are one
// (docs/decisions/0019-pages-of-other-sites.md).
std::vector<HttpRoute> WithReadOnlyPages(std::vector<HttpRoute> gateway);

}  // namespace conclave::server
