// Sets up a simulated cluster for the zookeeper workload.
#include <functional>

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
  // The revision oracle knows only the compactions that clients request.
  world->ServeZooKeeper({.reap_interval = Milliseconds(draws.OneIn(2) ? 300 : 3000),
                         .history_kept = Duration::zero()});
  return MakeZooKeeper(world, history, random,
                       {.lacked_space = [world] { return world->lacked_space(); },
                        .cannot_enable = [world] { return CannotEnableTree(*world); },
                        .offer_isolation = std::bind_front(&World::OfferIsolation, world)});
}

}  // namespace conclave::sim
