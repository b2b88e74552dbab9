// A simulated process that uses the client library: a lane with a clock of its own, calls over the
// simulated network, and the public classes of client/include. It can be paused, and it can die.
// One thread; workloads wait with co_await, never with Future::Wait.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/memory_file_system.h"
#include "base/random.h"
#include "client/core/environment.h"
#include "client/transport/transport.h"
#include "conclave/client.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/call_recorder.h"
#include "jepsen-style-tests/workload/history.h"
#include "jepsen-style-tests/workload/library_process.h"
#include "jepsen-style-tests/workload/process_lane.h"

namespace conclave::sim {

// An endpoint that stands for a DNS name with one address for each member.
inline constexpr char kNameOfAllMembers[] = "members";
// An endpoint with one address, which passes each connection to the next member.
inline constexpr char kLoadBalancer[] = "balancer";

class ClientProcess : public LibraryProcess {
 public:
  // `world` must outlive it, and so must `history`, where its calls are recorded if there is one.
  // `client` is its end of the network. `disk` may outlive it, for the process after it; null: an
  // empty one of its own.
  ClientProcess(World* world, End client, Random random, const ClockOptions& clock = {},
                History* history = nullptr, FileSystem* disk = nullptr);
  // After all of its clients.
  ~ClientProcess() override;
  ClientProcess(const ClientProcess&) = delete;
  ClientProcess& operator=(const ClientProcess&) = delete;

  using LibraryProcess::NewClient;
  conclave::Client NewClient(std::function<void(const CallRecord&)> observer) override;
  // Of the endpoints that the options name (ClientAddress of member.h).
  conclave::Client NewClientOf(const ClientOptions& options);

  void Kill() override { lane_.End(); }
  void Pause() override { lane_.Pause(); }
  void Resume() override { lane_.Resume(); }
  bool paused() const { return lane_.paused(); }
  Instant Now() const { return lane_.Now(); }
  End end() const override { return client_; }

 private:
  class Transport;
  class Environment;

  World* const world_;
  const End client_;
  Random random_;
  MemoryFileSystem own_disk_;
  FileSystem* const disk_;
  MemberLane lane_;
  ProcessLane tasks_;
  const std::unique_ptr<CallRecorder> recorder_;
  std::unique_ptr<Transport> transport_;
  std::vector<std::shared_ptr<void>> ended_;  // of clients that have ended
};

// For workloads that run on other sites, too. What their processes ask is recorded in `history`.
ProcessMaker SimulatedProcesses(World* world, History* history);

}  // namespace conclave::sim
