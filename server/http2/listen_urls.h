// Opens the ports that a flag lists on an Http2Server.
// Used at start-up, on the server's event loop.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/http2/server.h"

namespace conclave::server {

// Listens on each of `urls`, with `security` on those that use TLS. An error names `flag`.
absl::Status ListenOnUrls(Http2Server& server, std::string_view flag,
                          const std::vector<std::string>& urls, TransportSecurity* security);

// Returns the user's error for an address of `flag` that cannot be listened on.
absl::Status CannotListen(std::string_view flag, const absl::Status& why);

}  // namespace conclave::server
