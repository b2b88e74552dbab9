// Every workload of the simulator: the table, and the makers of those that need what only a
// simulated world knows or can do, one in each file of that name. Others run on any site
// (portable_workloads.h). One thread.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/workload.h"

namespace conclave::sim {

// One that needs the world.
class SimulatedWorkload : public Workload {
 public:
  SimulatedWorkload(std::string name, World* world, History* history, Random random)
      : Workload(std::move(name), world, history, random), world_(world) {}

 protected:
  World& world() { return *world_; }
  const World& world() const { return *world_; }

 private:
  World* const world_;
};

std::unique_ptr<Workload> MakeBackup(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeCompaction(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeDeployment(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeLeadership(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeLeaseUnderLeaders(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeLockService(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeMembership(World* world, History* history, Random random);
std::unique_ptr<Workload> MakePermissions(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeRaise(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeReader(World* world, History* history, Random random);
std::unique_ptr<Workload> MakeSoup(World* world, History* history, Random random);
// Switches on the members' listeners, and returns the workload of zookeeper/zookeeper.h.
std::unique_ptr<Workload> ZooKeeperInWorld(World* world, History* history, Random random);

// A portable workload in a simulated world.
template <std::unique_ptr<Workload> (*kMake)(Site*, History*, Random)>
std::unique_ptr<Workload> InWorld(World* world, History* history, Random random) {
  return kMake(world, history, random);
}

struct WorkloadEntry {
  std::string_view name;
  // Says something only together with others: it changes no key.
  bool needs_company = false;
  // It came later, and is drawn so that the others of a seed stay what they were.
  bool drawn_apart = false;
  // It runs only with --workload, because it would change the runs of the stored seeds.
  bool on_request = false;
  std::unique_ptr<Workload> (*make)(World* world, History* history, Random random);
};

// Every workload there is, by name.
std::span<const WorkloadEntry> AllWorkloads();

// A few of them, at least one of which needs no company.
std::vector<std::unique_ptr<Workload>> DrawWorkloads(World* world, History* history,
                                                     Random& random);

}  // namespace conclave::sim
