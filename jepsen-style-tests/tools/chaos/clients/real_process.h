// What stands for a process that uses the client library on real servers: its connections are its
// own, and it can be paused and killed alone, though it lives on the lane of all. There, too, are
// all of its functions called.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/executor.h"
#include "base/memory_file_system.h"
#include "base/random.h"
#include "client/core/environment.h"
#include "client/transport/boot_clock.h"
#include "client/transport/transport.h"
#include "conclave/client.h"
#include "jepsen-style-tests/tools/chaos/clients/inner_lane.h"
#include "jepsen-style-tests/workload/library_process.h"

namespace conclave::chaos {

class RealProcess : public sim::LibraryProcess {
 public:
  // `counted` is told of each call.
  RealProcess(std::vector<std::string> endpoints, Executor* lane, sim::End client,
              const sim::ProcessOptions& options, std::function<void(const CallRecord&)> counted);
  // After all of its clients.
  ~RealProcess() override;
  RealProcess(const RealProcess&) = delete;
  RealProcess& operator=(const RealProcess&) = delete;

  using LibraryProcess::NewClient;
  conclave::Client NewClient(std::function<void(const CallRecord&)> observer) override;

  void Kill() override { lane_.End(); }
  void Pause() override { lane_.Pause(); }
  void Resume() override { lane_.Resume(); }
  sim::End end() const override { return client_; }

 private:
  class Environment;

  const std::vector<std::string> endpoints_;
  const sim::End client_;
  const std::function<void(const CallRecord&)> counted_;
  Random random_;
  MemoryFileSystem own_disk_;
  FileSystem* const disk_;
  const core::BootClock clock_;
  InnerLane lane_;
  std::unique_ptr<core::Transport> transport_;
  std::vector<std::shared_ptr<void>> ended_;  // of clients that have ended
};

}  // namespace conclave::chaos
