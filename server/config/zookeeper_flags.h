// The flags for ZooKeeper's clients: their part of the table of flags.h, and their checks.
// Pure functions, used at start-up.
#pragma once

#include <span>

#include "absl/status/status.h"
#include "server/config/flags.h"

namespace conclave::server {

std::span<const Flag> ZooKeeperFlags();

// Returns InvalidArgument, naming the flag, if the values do not fit together.
absl::Status CheckZooKeeperFlags(const ServerConfig& config);

}  // namespace conclave::server
