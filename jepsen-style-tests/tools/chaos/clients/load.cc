#include "jepsen-style-tests/tools/chaos/clients/load.h"

#include <algorithm>
#include <cmath>

#include "jepsen-style-tests/workload/zookeeper/zookeeper.h"

namespace conclave::chaos {

namespace {

constexpr double kInstanceRate = 400;
constexpr double kClientRate = 25;
constexpr double kClientsMin = 2;
constexpr double kClientsMax = 8;

// No process sleeps for long, for somebody waits for the verdict.
constexpr sim::LockTimes kLockTimes{
    .ttl_max_s = 3, .wait_max = Seconds(6), .sleep_max = Seconds(5)};

using MakePlain = std::unique_ptr<sim::Workload> (*)(sim::Site*, sim::History*, Random);
using MakeLocks = std::unique_ptr<sim::Workload> (*)(sim::Site*, sim::History*, Random,
                                                     sim::ProcessMaker, const sim::LockTimes&);

template <MakePlain kMake>
std::unique_ptr<sim::Workload> Plain(const Place& place) {
  return kMake(place.site, place.history, place.random);
}

template <MakeLocks kMake>
std::unique_ptr<sim::Workload> Locks(const Place& place) {
  return kMake(place.site, place.history, place.random, place.new_process, kLockTimes);
}

std::unique_ptr<sim::Workload> Config(const Place& place) {
  return sim::MakeConfig(place.site, place.history, place.random, place.new_process);
}

std::unique_ptr<sim::Workload> ZooKeeper(const Place& place) {
  return sim::MakeZooKeeper(place.site, place.history, place.random, {});
}

}  // namespace

std::span<const KnownWorkload> KnownWorkloads() {
  static constexpr KnownWorkload kAll[] = {
      {.name = "append", .make = Plain<sim::MakeAppend>},
      {.name = "bank", .make = Plain<sim::MakeBank>},
      {.name = "config", .make = Config, .rate_max = 50, .needs_events = true, .prefix = "config"},
      {.name = "election", .make = Locks<sim::MakeElection>, .rate_max = 100, .needs_events = true},
      {.name = "lease", .make = Plain<sim::MakeLease>, .rate_max = 100, .needs_events = true},
      {.name = "lock", .make = Locks<sim::MakeLock>, .rate_max = 100, .needs_events = true},
      {.name = "register", .make = Plain<sim::MakeRegister>},
      {.name = "watch", .make = Plain<sim::MakeWatch>, .rate_max = 100, .needs_events = true},
      {.name = "write-once",
       .make = Plain<sim::MakeWriteOnce>,
       .rate_max = 400,
       .needs_events = true},
      {.name = "zookeeper",
       .make = ZooKeeper,
       .rate_max = 400,
       .needs_events = true,
       .prefix = "zk",
       .needs_zookeeper = true},
  };
  return kAll;
}

const KnownWorkload* FindWorkload(std::string_view name) {
  const std::span<const KnownWorkload> all = KnownWorkloads();
  const auto found =
      std::ranges::find_if(all, [name](const KnownWorkload& known) { return known.name == name; });
  return found == all.end() ? nullptr : &*found;
}

std::vector<Share> ShareOut(const std::vector<const KnownWorkload*>& workloads, double rate) {
  // Those that want the least first, so that what they leave goes to the others.
  std::vector<Share> shares;
  for (const KnownWorkload* workload : workloads) shares.push_back({.workload = workload});
  std::ranges::stable_sort(shares, [](const Share& a, const Share& b) {
    return a.workload->rate_max < b.workload->rate_max;
  });
  auto left = static_cast<double>(shares.size());
  for (Share& share : shares) {
    const double all = std::min(rate / left, share.workload->rate_max);
    rate -= all;
    --left;
    const double instances = std::max(1.0, std::ceil(all / kInstanceRate));
    share.instances = static_cast<size_t>(instances);
    share.rate = all / instances;
    share.clients =
        static_cast<size_t>(std::clamp(share.rate / kClientRate, kClientsMin, kClientsMax));
  }
  return shares;
}

}  // namespace conclave::chaos
