// Which methods a rate limit can be set for. Calls that keep leases alive, tell of a member's
// health or change the membership never wait behind limited traffic: under overload they are what
// keeps the cluster and its clients going. Pure functions, any lane.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::server {

// The requests of ZooKeeper's clients count as calls of these methods.
inline constexpr std::string_view kZooKeeperConnect = "/zookeeper.ZooKeeper/Connect";
inline constexpr std::string_view kZooKeeperRead = "/zookeeper.ZooKeeper/Read";
inline constexpr std::string_view kZooKeeperWrite = "/zookeeper.ZooKeeper/Write";

// The paths ("/etcdserverpb.KV/Put") of all methods that may be limited, sorted.
std::vector<std::string> AllLimitedMethods();

// The same of a name in the file of limits: a service ("KV") or a method ("KV/Put"), with or
// without its package. InvalidArgument if there is none by that name, or says why it is never
// limited; of a service, only those count that may be.
absl::StatusOr<std::vector<std::string>> LimitedMethodsOf(std::string_view name);

}  // namespace conclave::server
