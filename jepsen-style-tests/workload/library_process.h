// A process that uses the client library, as workloads have them: simulated (client_process.h), or
// in the midst of a real one (chaos/clients/real_process.h). It can be paused, and it can die. One
// thread; workloads wait with co_await, never with Future::Wait.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/file_system.h"
#include "base/random.h"
#include "conclave/client.h"
#include "jepsen-style-tests/simulator/world/network.h"

namespace conclave::sim {

class LibraryProcess {
 public:
  virtual ~LibraryProcess() = default;

  // One of its clients; all members are its endpoints. `observer` as ClientOptions::observer.
  virtual conclave::Client NewClient(std::function<void(const CallRecord&)> observer) = 0;
  conclave::Client NewClient() { return NewClient({}); }

  // As kill -9: whatever is still done with its clients, nobody hears of it.
  virtual void Kill() = 0;
  virtual void Pause() = 0;
  virtual void Resume() = 0;
  virtual End end() const = 0;
};

struct ProcessOptions {
  Random random;
  int64_t clock_rate_ppm = 0;  // where clocks can be wrong
  // May outlive it, for the process after it; null: an empty one of its own.
  FileSystem* disk = nullptr;
};

using ProcessMaker = std::function<std::unique_ptr<LibraryProcess>(const ProcessOptions& options)>;

}  // namespace conclave::sim
