// The replicated membership goal of a cluster that was started with --join. A cluster that was
// started with etcd's flags has none, which a size of 0 shows.
#pragma once

#include <cstdint>
#include <set>

namespace conclave::kv {

inline constexpr uint32_t kClusterSizeMax = 9;

struct Roster {
  uint32_t size = 0;                 // the number of voters to maintain
  bool formed = false;               // the cluster has had that many voters, and serves clients
  std::set<uint64_t> replicas = {};  // the IDs of the learners that are read replicas
};

}  // namespace conclave::kv
