// Finds out why a connection failed. gRPC reports an unknown CA and an expired certificate alike,
// and a TLS mismatch as a closed socket. The probe presents the client's certificate only to a
// verified server. The rest is unverified, so use the result only to word an error. Thread-safe.
#pragma once

#include <string>
#include <vector>

#include "conclave/client.h"

namespace conclave::ctl {

struct ServerFacts {
  enum class Protocol { kUnknown, kPlaintext, kTls };

  Protocol protocol = Protocol::kUnknown;
  std::string waiting_reason = "";  // set if the node is waiting to join a cluster
  bool has_full_disk = false;       // and therefore closes gRPC connections
  // The rest describes the certificate of a TLS server.
  std::string issuer = "";
  std::string names = "";                // separated by commas
  std::string certificate_problem = "";  // set if it has expired or is not valid yet
  bool is_for_servers = true;
};

// Records that this process connects to `endpoints`. Only such endpoints are probed, because an
// error message from a server could name any host.
void AllowProbes(const std::vector<std::string>& endpoints, const TlsOptions& tls = {});

// Returns why the node at `endpoint` is waiting to join a cluster, or an empty string. Such a node
// closes gRPC connections. Blocks for a few seconds at most, and blocks SIGPIPE on this thread.
std::string FetchWaitingReason(const std::string& endpoint, const TlsOptions& tls);

// Connects to `endpoint` and returns what it found. Blocks for a few seconds at most, and reuses
// a recent result.
ServerFacts ProbeServer(const std::string& endpoint);

}  // namespace conclave::ctl
