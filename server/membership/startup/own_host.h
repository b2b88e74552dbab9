// Finds the address under which a node that was started with --join is reached. These functions
// block for DNS, and run at start-up.
#pragma once

#include <vector>

#include "base/file_system.h"
#include "server/config/join_flags.h"

namespace conclave::server {

// Returns the entry of --join that is this machine. Without one, a member keeps its listed host
// while that still fits the machine. Other nodes use their IP address, unless they need a name.
OwnHost FindOwnHost(FileSystem& fs, const ServerConfig& config, const std::vector<Url>& join);

// With --join, listens on [::] instead of 0.0.0.0 if the nodes have only IPv6 addresses.
void ListenOnIpv6IfNeeded(ServerConfig& config);

}  // namespace conclave::server
