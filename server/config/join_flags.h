// The flags with which a cluster forms and heals by itself: their part of the flag table, the
// defaults that --join implies, and their validation. Pure functions.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/config/flags.h"

namespace conclave::server {

// Returns this part of the flag table.
std::span<const Flag> JoinFlags();

// Returns the peer URLs that --join lists, or InvalidArgument.
absl::StatusOr<std::vector<Url>> JoinUrlsOf(const ServerConfig& config);

struct OwnHost {
  std::string host;          // gives the node its default name
  std::string address = {};  // if set, replaces the host in the node's URLs
};
// Returns the host under which the other nodes reach this machine, given the URLs of --join.
using OwnHostFinder =
    std::function<OwnHost(const ServerConfig& config, const std::vector<Url>& join)>;

// Returns the name of a node at `host` that has no --name.
std::string DefaultNameOf(const std::string& host);

// With --join, fills in the name and the URLs that were not given. Returns InvalidArgument, which
// names the flag, if the flags of this file are wrong or contradict others.
absl::Status CompleteJoinFlags(ServerConfig& config, const OwnHostFinder& own_host);

// Returns the value of --recover that selects this member of this cluster.
std::string RecoverText(uint64_t cluster_id, uint64_t member_id);

}  // namespace conclave::server
