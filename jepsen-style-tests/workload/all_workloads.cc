#include "jepsen-style-tests/workload/all_workloads.h"

#include "jepsen-style-tests/workload/client_process.h"
#include "jepsen-style-tests/workload/portable_workloads.h"

namespace conclave::sim {

namespace {

using MakeLocks = std::unique_ptr<Workload> (*)(Site*, History*, Random, ProcessMaker,
                                                const LockTimes&);

template <MakeLocks kMake>
std::unique_ptr<Workload> LocksInWorld(World* world, History* history, Random random) {
  return kMake(world, history, random, SimulatedProcesses(world, history), {});
}

std::unique_ptr<Workload> ConfigInWorld(World* world, History* history, Random random) {
  return MakeConfig(world, history, random, SimulatedProcesses(world, history));
}

}  // namespace

std::span<const WorkloadEntry> AllWorkloads() {
  static constexpr WorkloadEntry kAll[] = {
      {.name = "append", .make = InWorld<MakeAppend>},
      {.name = "backup", .needs_company = true, .drawn_apart = true, .make = MakeBackup},
      {.name = "bank", .make = InWorld<MakeBank>},
      {.name = "compaction", .needs_company = true, .make = MakeCompaction},
      {.name = "config", .drawn_apart = true, .make = ConfigInWorld},
      {.name = "deployment", .on_request = true, .make = MakeDeployment},
      {.name = "election", .make = LocksInWorld<MakeElection>},
      {.name = "leadership", .needs_company = true, .make = MakeLeadership},
      {.name = "lease", .make = MakeLeaseUnderLeaders},
      {.name = "lock", .make = LocksInWorld<MakeLock>},
      {.name = "lock-service", .drawn_apart = true, .make = MakeLockService},
      {.name = "membership", .needs_company = true, .make = MakeMembership},
      {.name = "permissions", .drawn_apart = true, .make = MakePermissions},
      {.name = "raise", .on_request = true, .make = MakeRaise},
      {.name = "reader", .needs_company = true, .make = MakeReader},
      {.name = "register", .make = InWorld<MakeRegister>},
      {.name = "soup", .make = MakeSoup},
      {.name = "watch", .make = InWorld<MakeWatch>},
      {.name = "write-once", .make = InWorld<MakeWriteOnce>},
      {.name = "zookeeper", .drawn_apart = true, .make = ZooKeeperInWorld},
  };
  return kAll;
}

std::vector<std::unique_ptr<Workload>> DrawWorkloads(World* world, History* history,
                                                     Random& random) {
  std::vector<std::unique_ptr<Workload>> drawn;
  bool alone = true;
  while (alone) {
    drawn.clear();
    for (const WorkloadEntry& entry : AllWorkloads()) {
      if (entry.drawn_apart || entry.on_request) continue;
      const Random stream = random.Stream(entry.name);
      if (!random.OneIn(entry.needs_company ? 2 : 3)) continue;
      drawn.push_back(entry.make(world, history, stream));
      alone = alone && entry.needs_company;
    }
  }
  for (const WorkloadEntry& entry : AllWorkloads()) {
    Random stream = random.Stream(entry.name);
    if (!entry.drawn_apart || !stream.OneIn(4)) continue;
    drawn.push_back(entry.make(world, history, stream));
  }
  return drawn;
}

}  // namespace conclave::sim
