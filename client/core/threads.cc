#include "client/core/threads.h"

#include <pthread.h>

#include <atomic>
#include <random>

#include "base/check.h"
#include "base/posix_file_system.h"
#include "client/core/callbacks.h"
#include "client/transport/boot_clock.h"
#include "client/transport/grpc_loop.h"
#include "client/transport/grpc_transport.h"

namespace conclave::core {
namespace {

// Set in the child of a process that has created an environment, even if none is left. gRPC's
// threads are missing there, and its epoll descriptor is shared with the parent.
std::atomic<bool> in_forked_child = false;

// The parts of an environment that need no thread.
class ProcessEnvironment : public Environment {
 public:
  const Clock& clock() override { return clock_; }
  FileSystem& files() override { return files_; }
  uint64_t seed() override {
    std::random_device device;
    return (uint64_t{device()} << 32) | device();
  }
  void Keep(std::shared_ptr<void>) override { CHECK_MSG(false, "a handle has ended on the lane"); }
  bool InForkedChild() const override { return in_forked_child.load(std::memory_order_relaxed); }

 private:
  BootClock clock_;
  PosixFileSystem files_;
};

class Threads final : public ProcessEnvironment {
 public:
  explicit Threads(const ClientOptions& options)
      : callbacks_(options.executor),
        loop_(GrpcLoop::Start()),
        lane_(loop_.get()),
        transport_(MakeGrpcTransportOnLoop(lane_, {.tls = options.tls, .proxy = options.proxy})) {}
  ~Threads() override {
    lane_->Post([this] { transport_.reset(); });
    loop_.reset();
  }

  Executor& lane() override { return *lane_; }
  Transport& transport() override { return *transport_; }
  void RunCallback(Task task) override { callbacks_.Run(std::move(task)); }
  bool MayWait() const override { return !GrpcLoop::IsCurrent(lane_); }
  void EndCallbacks() override { callbacks_.Drain(); }
  bool TryRunOnLane(absl::FunctionRef<void()> task) override { return lane_->TryRunHere(task); }

 private:
  Callbacks callbacks_;  // the loop's last tasks may need it
  GrpcLoop::Handle loop_;
  GrpcLoop* const lane_;  // unlike `loop_`, still set while the last tasks run
  std::unique_ptr<Transport> transport_;
};

// Lets a client be constructed in a forked child. Runs nothing.
class NoThreads final : public ProcessEnvironment, private Executor, private Transport {
 public:
  Executor& lane() override { return *this; }
  Transport& transport() override { return *this; }
  void RunCallback(Task) override {}
  bool MayWait() const override { return true; }
  void EndCallbacks() override {}

 private:
  void Post(Task) override {}
  TimerId RunAt(Instant, Task) override { return 0; }
  void CancelTimer(TimerId) override {}
  Instant Now() const override { return {}; }
  std::unique_ptr<Connection> Connect(const std::string&, Told) override { return nullptr; }
};

}  // namespace

std::unique_ptr<Environment> MakeThreads(const ClientOptions& options) {
  if (in_forked_child) return std::make_unique<NoThreads>();
  static const int error = pthread_atfork(nullptr, nullptr, [] { in_forked_child = true; });
  CHECK(error == 0);
  return std::make_unique<Threads>(options);
}

}  // namespace conclave::core
