// Mutual TLS between the members of a conclave::raft cluster. Link conclave::raft_tls, which needs
// OpenSSL 3, and see docs/guides/operating-raft.md.
#pragma once

#include <memory>
#include <string>
#include <vector>
#include "conclave/raft.h"

#pragma GCC visibility push(default)
namespace conclave::raft {

// The files are in PEM format. Each new connection reads them again, so you can replace them while
// the node runs.
struct TlsOptions {
  // The certificate chain. It must name this member's host in Options::members, and allow both
  // server and client authentication.
  std::string cert_file = {};
  std::string key_file = {};
  // The CAs that sign the members' certificates.
  std::string trusted_ca_file = {};
  // If not empty, a peer's certificate must have one of these common names. Otherwise every
  // certificate of these CAs may act as a member.
  std::vector<std::string> allowed_common_names = {};
};

// Returns a value for Options::security. Node::Start returns InvalidArgument if a file is unusable.
std::shared_ptr<const Options::Security> MutualTls(TlsOptions options);

}  // namespace conclave::raft
#pragma GCC visibility pop
