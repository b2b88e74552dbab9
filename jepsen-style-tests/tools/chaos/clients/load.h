// The workloads that conclave-chaos-clients knows, and how a rate is shared out: each workload runs
// as often as it takes for its clients to meet on few keys and still make so many calls a second.
#pragma once

#include <cstddef>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/workload/portable_workloads.h"

namespace conclave::chaos {

// What a workload runs on.
struct Place {
  sim::Site* site = nullptr;
  sim::History* history = nullptr;
  Random random;
  sim::ProcessMaker new_process;
};

struct KnownWorkload {
  std::string_view name;
  std::unique_ptr<sim::Workload> (*make)(const Place& place);
  // More calls a second would say no more; the others get the rest.
  double rate_max = std::numeric_limits<double>::infinity();
  // Its checkers hold answers against what the store did to its keys.
  bool needs_events = false;
  // What those keys begin with, if it is not as the site says.
  std::string_view prefix = {};
  // It runs only if the members' ZooKeeper listeners are known.
  bool needs_zookeeper = false;
};

// By name.
std::span<const KnownWorkload> KnownWorkloads();
// Null if there is none of that name.
const KnownWorkload* FindWorkload(std::string_view name);

// One workload's part of the load.
struct Share {
  const KnownWorkload* workload = nullptr;
  size_t instances = 1;
  size_t clients = 1;  // of each instance
  double rate = 1;     // calls a second of each instance
};

std::vector<Share> ShareOut(const std::vector<const KnownWorkload*>& workloads, double rate);

}  // namespace conclave::chaos
