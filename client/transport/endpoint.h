// What users write to name an endpoint: "host:port", with "http://" or "https://" before it or
// without, or "unix:/path". Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "conclave/client.h"

namespace conclave::core {

struct Endpoint {
  bool tls = false;
  std::string host;  // an IPv6 address stands without brackets; empty: a socket's path
  int port = 0;
  std::string path;  // of a Unix socket

  // Returns "host:port", with brackets around an IPv6 address.
  std::string HostAndPort() const;
  bool operator==(const Endpoint&) const = default;
};

// InvalidArgument names the text and what is wrong with it.
absl::StatusOr<Endpoint> ParseEndpoint(std::string_view text);

// Splits a list at its commas, and removes blanks and empty entries.
std::vector<std::string> SplitEndpoints(std::string_view list);

// Returns true if any TLS option is set. Endpoints without a scheme then use TLS.
bool HasTlsOptions(const TlsOptions& tls);
// Returns the endpoint with "https://" before it if `tls` is true and it has no scheme. Apply it to
// every endpoint from a user, because a transport takes "host:port" as plain.
std::string ApplyTlsDefault(const std::string& endpoint, bool tls);

}  // namespace conclave::core
