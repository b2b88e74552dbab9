// The rules of the flags about TLS, as far as they can be told without looking at a file
// (etcd-v3-security.md sections 11 and 13). Start-up only.
#pragma once

#include <string>
#include <vector>

#include "server/config/config.h"
#include "server/config/problems.h"

namespace conclave::server {

// With --certs-dir, changes the URLs that were left at their defaults to https. Call it before
// CheckTls.
void ApplyCertsDir(ServerConfig& config);

// Returns true if --certs-dir is combined with an explicit --client-cert-auth=false.
bool ClientCertificatesAreOptional(const ServerConfig& config);

// Flags that come to nothing are warned of, as in etcd.
void CheckTls(const ServerConfig& config, std::vector<std::string>& warnings, Problems& problems);

// Returns a warning if the gateway on a plain --listen-client-http-urls port bypasses mutual TLS,
// and otherwise "".
std::string WarningOfOpenGateway(const ServerConfig& config);

// One line if anybody but this machine can reach the member without TLS, else "".
std::string WarningOfPlainText(const ServerConfig& config);

}  // namespace conclave::server
