#include "client/core/callbacks.h"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "client/transport/blocked_signals.h"

namespace conclave::core {

struct Callbacks::Queue {
  std::mutex mutex;
  std::condition_variable work;  // wakes the own thread
  std::condition_variable idle;  // wakes Drain
  std::deque<Task> tasks;
  bool busy = false;
  std::thread::id runner;  // while busy
  bool stopping = false;

  // An exception must not reach the user's executor or Drain's caller. If one of them caught it,
  // the operation that waits for the callback would never finish.
  void RunAll(std::unique_lock<std::mutex>& lock) noexcept {
    while (!tasks.empty()) {
      Task task = std::move(tasks.front());
      tasks.pop_front();
      lock.unlock();
      task();
      task = nullptr;  // what it held may be the client itself
      lock.lock();
    }
  }

  // Runs all tasks, unless another thread is already running them.
  void RunAsRunner(std::unique_lock<std::mutex>& lock) {
    if (busy) return;
    busy = true;
    runner = std::this_thread::get_id();
    RunAll(lock);
    busy = false;
    idle.notify_all();
  }

  void RunUntilStopped() {
    std::unique_lock lock(mutex);
    while (!stopping || !tasks.empty()) {
      RunAsRunner(lock);
      work.wait(lock, [this] { return stopping || !tasks.empty(); });
    }
  }
};

Callbacks::Callbacks(std::function<void(Task)> executor)
    : executor_(std::move(executor)), queue_(std::make_shared<Queue>()) {}

Callbacks::~Callbacks() {
  Drain();
  if (!thread_.joinable()) return;
  {
    std::lock_guard lock(queue_->mutex);
    queue_->stopping = true;
    queue_->work.notify_one();
  }
  if (thread_.get_id() == std::this_thread::get_id()) {
    thread_.detach();
  } else {
    thread_.join();
  }
}

void Callbacks::Run(Task task) {
  // The task may destroy this object as soon as the mutex is released.
  std::shared_ptr<Queue> queue = queue_;
  std::unique_lock lock(queue->mutex);
  queue->tasks.push_back(std::move(task));
  if (queue->busy) return;  // the runner takes it
  if (executor_) {
    lock.unlock();
    return executor_([queue = std::move(queue)] {
      std::unique_lock runner_lock(queue->mutex);
      queue->RunAsRunner(runner_lock);
    });
  }
  if (!thread_.joinable()) {
    const BlockedSignals blocked;
    thread_ = std::thread([queue] { queue->RunUntilStopped(); });
  } else if (queue->tasks.size() == 1) {
    lock.unlock();  // or the thread would wake only to wait for the mutex
    queue->work.notify_one();
  }
}

void Callbacks::Drain() {
  std::unique_lock lock(queue_->mutex);
  if (queue_->busy && queue_->runner == std::this_thread::get_id()) return queue_->RunAll(lock);
  queue_->idle.wait(lock, [this] { return !queue_->busy && (queue_->tasks.empty() || executor_); });
  // The user's executor may wait for this very thread.
  queue_->RunAsRunner(lock);
}

}  // namespace conclave::core
