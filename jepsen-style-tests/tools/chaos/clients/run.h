// One run of conclave-chaos-clients, from the first connection to the verdicts: the life that
// workload.h describes, on real servers. On the lane; it says what happens in lines.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/co.h"
#include "base/executor.h"
#include "jepsen-style-tests/tools/chaos/clients/event_recorder.h"
#include "jepsen-style-tests/tools/chaos/clients/history_file.h"
#include "jepsen-style-tests/tools/chaos/clients/judge.h"
#include "jepsen-style-tests/tools/chaos/clients/load.h"
#include "jepsen-style-tests/tools/chaos/clients/meter.h"
#include "jepsen-style-tests/tools/chaos/clients/real_site.h"
#include "jepsen-style-tests/workload/history.h"
#include "jepsen-style-tests/workload/workload.h"

namespace conclave::chaos {

struct RunOptions {
  std::vector<std::string> endpoints;
  std::vector<sockaddr_in> zookeeper_endpoints;  // none, or one for each of `endpoints`
  std::vector<const KnownWorkload*> workloads;
  uint64_t seed = 1;
  double rate = 1000;               // calls a second, of all workloads together
  std::ostream* history = nullptr;  // if set, gets the history before it is checked
};

class Run {
 public:
  struct Events {
    std::function<void(const std::string& line)> said;
    // Once: the exit status, and what is wrong if there is no verdict.
    std::function<void(int status, const std::string& trouble)> ended;
  };

  Run(RunOptions options, Executor* lane, Events events);
  ~Run();
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  void Start();
  // There are no faults any more: says when each workload is served again.
  void Healed();
  // The load ends, and is judged.
  void Finish() { finishing_ = true; }

 private:
  // One workload on keys of its own.
  struct Instance {
    const KnownWorkload* known = nullptr;
    std::unique_ptr<RealSite> site;
    std::unique_ptr<EventRecorder> recorder = {};
    std::unique_ptr<sim::Workload> workload = {};
    std::unique_ptr<sim::Session> reader = {};  // of the final state
    std::unique_ptr<Co<void>> reads = {};
    bool exercised = false;
    StoreHistory store = {};  // if it has a recorder
  };

  Co<void> Live();
  void StartLoad();
  void AddInstance(const Share& share, const Random& random);
  void TellSecond();
  // Puts until it is done, for a workload may have nothing to ask just now.
  Co<void> AskUntilServed(sim::Session& session, std::string key);

  // Returns true once enough has happened for a verdict on every workload.
  bool AllExercised();
  Co<void> EndLoad();
  // Once every member serves again.
  Co<void> ReadFinalState();
  Co<void> ReadAll(Instance& instance);
  // Until all events have come.
  Co<void> EndRecords();
  Co<void> EndRecord(Instance& instance, sim::Session& session, int64_t end_ns);
  // Reads the final keys and writes one more. Returns the revision that the log must reach to be
  // complete, or -1 if a call failed.
  Co<int64_t> MarkEnd(Instance& instance, sim::Session& session);
  // Destroys the workloads.
  RunHistory TakeHistory();
  Co<void> RemoveKeys();

  // What these servers do beyond etcd's protocol.
  Co<void> AskFeatures();
  // Waits until a member answers a linearizable read.
  Co<bool> AwaitMember(size_t member, Duration most);
  Co<bool> Until(std::function<bool()> condition, Duration most, Duration every = Milliseconds(10));
  bool AllOf(bool (*holds)(const Instance& instance)) const;

  const RunOptions options_;
  const Events events_;
  const std::string name_;  // in all keys
  const std::string root_;  // of most
  Servers servers_;
  sim::History history_{/*keeps_operations=*/false};
  std::map<std::string_view, Meter> meters_;  // by workload
  Meter own_meter_;
  RealSite own_site_;
  std::vector<Instance> instances_;
  std::vector<std::unique_ptr<sim::Session>> askers_;  // since the last time it was healed
  std::vector<Co<void>> asks_;
  bool finishing_ = false;
  TimerId next_second_ = 0;
  // Why nothing can be said for certain; empty: it can.
  std::string doubt_;
  std::unique_ptr<Co<void>> life_;
};

}  // namespace conclave::chaos
