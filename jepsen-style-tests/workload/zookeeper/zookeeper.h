// The workload of ZooKeeper clients. They pipeline random reads and writes, set every kind of
// watch, move their sessions between members, close them, and go silent until they expire. An etcd
// client reads the same nodes as keys. checker/zookeeper/rules.h checks the history.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "jepsen-style-tests/workload/workload.h"

namespace conclave::sim {

// Facts that only a simulated cluster can provide.
struct ZooKeeperFacts {
  // Returns true if a store has been out of space.
  std::function<bool()> lacked_space = [] { return false; };
  // Returns true if the tree can never be enabled. The workload then gives no verdict.
  std::function<bool()> cannot_enable = [] { return false; };
  // Suggests to cut a member off from the others now, for so long.
  std::function<void(size_t member, Duration lasts)> offer_isolation = [](size_t, Duration) {};
};

// The site must serve calls of zk::kConnectPath.
std::unique_ptr<Workload> MakeZooKeeper(Site* site, History* history, Random random,
                                        ZooKeeperFacts facts);

}  // namespace conclave::sim
