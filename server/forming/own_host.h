// Finds the address under which a node that was started with --join is reached. These functions
// block for DNS, and run at start-up.
#pragma once

#include <string>
#include <vector>

#include "server/config/config.h"

namespace conclave::server {

// Returns the entry of --join that is this machine, or else the host name.
std::string FindOwnHost(const std::vector<Url>& join);

// With --join, listens on [::] instead of 0.0.0.0 if the advertised host has only IPv6 addresses.
void ListenOnIpv6IfNeeded(ServerConfig& config);

}  // namespace conclave::server
