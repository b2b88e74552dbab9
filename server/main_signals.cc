#include "server/main_signals.h"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <mutex>
#include <thread>
#include <utility>

namespace conclave::server {

void ExitOnSignalAsInit() {
  if (getpid() != 1) return;
  for (const int signal : {SIGTERM, SIGINT}) {
    std::signal(signal, [](int number) { std::_Exit(128 + number); });
  }
}

struct StopOnSignal::Shared {
  void Wait() {
    int signal = 0;
    sigwait(&signals, &signal);
    {
      const std::lock_guard<std::mutex> lock(mutex);
      if (executor == nullptr) std::_Exit(128 + signal);
      received = true;
      executor->Post(std::move(stop));
    }
    sigwait(&signals, &signal);
    std::_Exit(128 + signal);
  }

  sigset_t signals{};
  std::mutex mutex;  // guards the rest
  bool waiting = false;
  Executor* executor = nullptr;
  Task stop;
  bool received = false;
};

StopOnSignal::StopOnSignal() : shared_(std::make_shared<Shared>()) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  shared_->signals = signals;
}

void StopOnSignal::Attach(Executor* executor, Task stop) {
  const std::lock_guard<std::mutex> lock(shared_->mutex);
  shared_->executor = executor;
  shared_->stop = std::move(stop);
  // Until now, a signal has stayed pending.
  if (!std::exchange(shared_->waiting, true)) {
    std::thread([shared = shared_] { shared->Wait(); }).detach();
  }
}

void StopOnSignal::Detach() { Attach(nullptr, nullptr); }

bool StopOnSignal::received() const {
  const std::lock_guard<std::mutex> lock(shared_->mutex);
  return shared_->received;
}

}  // namespace conclave::server
