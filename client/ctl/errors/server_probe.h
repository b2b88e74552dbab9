// Finds out why a connection failed. gRPC reports an unknown CA and an expired certificate alike,
// and a TLS mismatch as a closed socket. The probe sends no credentials and verifies nothing, so
// use its result only to word an error. Thread-safe.
#pragma once

#include <string>
#include <vector>

namespace conclave::ctl {

struct ServerFacts {
  enum class Protocol { kUnknown, kPlaintext, kTls };

  Protocol protocol = Protocol::kUnknown;
  // The rest describes the certificate of a TLS server.
  std::string issuer = "";
  std::string names = "";                // separated by commas
  std::string certificate_problem = "";  // set if it has expired or is not valid yet
  bool is_for_servers = true;
};

// Records that this process connects to `endpoints`. Only such endpoints are probed, because an
// error message from a server could name any host.
void AllowProbes(const std::vector<std::string>& endpoints);

// Connects to `endpoint` and returns what it found. Blocks for a few seconds at most, and reuses
// a recent result.
ServerFacts ProbeServer(const std::string& endpoint);

}  // namespace conclave::ctl
