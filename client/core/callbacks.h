// Runs the user's callbacks one at a time, in order: on a thread that starts with the first of them
// and blocks asynchronous signals, or on the user's executor. They may block. An exception that
// escapes a callback calls std::terminate, as it does in a std::thread. Any thread.
#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "base/executor.h"

namespace conclave::core {

class Callbacks {
 public:
  // Uses its own thread if `executor` is empty.
  explicit Callbacks(std::function<void(Task)> executor);
  // Runs the remaining callbacks. May be called in a callback.
  ~Callbacks();
  Callbacks(const Callbacks&) = delete;
  Callbacks& operator=(const Callbacks&) = delete;

  // Queues `task`.
  void Run(Task task);
  // Blocks until all queued callbacks have run, except the one that calls this.
  void Drain();

 private:
  struct Queue;

  const std::function<void(Task)> executor_;
  const std::shared_ptr<Queue> queue_;
  std::thread thread_;
};

}  // namespace conclave::core
