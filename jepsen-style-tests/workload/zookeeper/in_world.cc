// Sets up a simulated cluster for the zookeeper workload.
#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/zookeeper/zookeeper.h"
#include "kvstore/tree/tree.h"

namespace conclave::sim {
namespace {

// Enabling the tree needs an answer from every member.
bool CannotEnableTree(World& world) {
  for (size_t position = 0; position < world.size(); ++position) {
    Member& member = world.member(position);
    if (member.running() && member.store().tree().enabled()) return false;
  }
  const raft::Configuration& members = world.configuration();
  return world.Members().size() < members.voters.size() + members.learners.size();
}

}  // namespace

std::unique_ptr<Workload> ZooKeeperInWorld(World* world, History* history, Random random) {
  Random draws = random.Stream("server");
  // The quota drill expects the history to stay until its client compacts it.
  const bool compacts = draws.OneIn(4) && world->options().member.node.space.quota_bytes == 0;
  world->ServeZooKeeper({.reap_interval = Milliseconds(draws.OneIn(2) ? 300 : 3000),
                         .history_kept = Seconds(compacts ? 20 : 0)});
  return MakeZooKeeper(world, history, random,
                       {.lacked_space = [world] { return world->lacked_space(); },
                        .cannot_enable = [world] { return CannotEnableTree(*world); }});
}

}  // namespace conclave::sim
