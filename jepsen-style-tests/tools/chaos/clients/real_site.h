// Real servers as one workload sees them: its keys have a place of their own, and its calls are
// counted and limited. On the lane.
#pragma once

#include <netinet/in.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/executor.h"
#include "conclave/client.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/tools/chaos/clients/members.h"
#include "jepsen-style-tests/tools/chaos/clients/meter.h"
#include "jepsen-style-tests/tools/chaos/clients/rate_limit.h"
#include "jepsen-style-tests/tools/chaos/clients/store_history.h"

namespace conclave::chaos {

// Of CLOCK_MONOTONIC. Histories count from the time at which the program began, so that people can
// read them.
inline int64_t MonotonicNs() { return std::chrono::steady_clock::now().time_since_epoch().count(); }

// What all workloads of a run share.
struct Servers {
  Servers(const std::vector<std::string>& endpoints, Executor* its_lane)
      : lane(its_lane), began_ns(MonotonicNs()), members(endpoints, its_lane) {}

  Executor* const lane;
  const int64_t began_ns;
  Members members;
  // Of how many writes with a request id they keep the results.
  uint64_t results_kept = 0;
  // The ZooKeeper listener of each member. Empty unless that workload runs.
  std::vector<sockaddr_in> zookeeper;
};

class RealSite : public sim::Site {
 public:
  // `servers` and `meter` outlive it.
  RealSite(Servers* servers, Meter* meter, std::string root, double calls_a_second)
      : servers_(*servers), meter_(*meter), root_(std::move(root)), limit_(calls_a_second) {}

  // Not the lane's idea of now, which is older than what has just been heard.
  int64_t NowNs() const override { return MonotonicNs() - servers_.began_ns; }
  sim::EventId After(Duration delay, Task task) override {
    return servers_.lane->RunAt(servers_.lane->Now() + delay, std::move(task));
  }
  void Forget(sim::EventId event) override { servers_.lane->CancelTimer(event); }

  size_t size() const override { return servers_.members.size(); }
  bool IsUp(size_t position) const override { return servers_.members.IsUp(position); }
  std::vector<size_t> Serving() override { return servers_.members.Reachable(); }
  std::shared_ptr<sim::OpenCall> Begin(sim::End client, size_t position,
                                       const sim::CallRequest& request,
                                       sim::CallEvents events) override;
  // A process with the client library has made a call.
  void CountLibraryCall(const CallRecord& call);

  std::string root() const override { return root_; }
  bool is_simulated() const override { return false; }
  int64_t clock_rate_ppm_max() const override { return 0; }
  uint64_t results_kept() const override { return servers_.results_kept; }
  // Who keeps no results is etcd.
  bool comparing_is_linearizable() const override { return servers_.results_kept > 0; }

  // Both are empty: on real servers the events are in a StoreHistory.
  const checker::EventLog& events() const override { return events_; }
  const std::vector<checker::LeaseEnd>& lease_ends() const override { return lease_ends_; }

  // Starts to record the writes of sessions to keys with this prefix, and their lease revocations.
  // Requests with an id are left out, because a repeated one is answered with an old revision.
  void RecordWrites(std::string prefix) { recorded_prefix_ = std::move(prefix); }
  // Returns the writes that were acknowledged since the last call.
  std::vector<AckedWrite> TakeWrites() { return std::exchange(writes_, {}); }

  RateLimit& limit() { return limit_; }
  // Calls of sessions that did not succeed.
  uint64_t failures() const { return failures_; }

 private:
  void RecordWritesOf(sim::End client, const sim::CallRequest& request, sim::CallEvents& events);

  Servers& servers_;
  Meter& meter_;
  const std::string root_;
  RateLimit limit_;
  uint64_t failures_ = 0;
  const checker::EventLog events_;
  const std::vector<checker::LeaseEnd> lease_ends_;
  std::string recorded_prefix_;  // empty: writes are not recorded
  std::vector<AckedWrite> writes_;
  int64_t acked_revision_ = 0;  // the newest of any recorded write
};

}  // namespace conclave::chaos
