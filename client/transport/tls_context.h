// OpenSSL settings for the tools that connect without gRPC: `top`, `check datascale` and
// conclave-bench. They read files and trust CAs as the client library does. Any thread.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "conclave/client.h"

struct ssl_ctx_st;
struct ssl_st;

namespace conclave::core {

// Returns a context that verifies servers. Returns the errors of ParseTlsFiles, and
// FailedPrecondition if OpenSSL rejects the client's certificate or key.
absl::StatusOr<std::shared_ptr<ssl_ctx_st>> MakeTlsContext(const TlsOptions& options);

// Requires the server's certificate to be valid for `host`, a name or an IP address. An IPv6
// address may have brackets.
void ExpectServerName(ssl_st* connection, std::string host);

}  // namespace conclave::core
