#include "jepsen-style-tests/e2e/client/services/stress/timers.h"

#include <utility>

namespace conclave::stress {

Timers::~Timers() {
  {
    const std::lock_guard lock(mutex_);
    hurried_ = true;
    stopping_ = true;
    changed_.notify_all();
  }
  thread_.join();
}

void Timers::After(std::chrono::microseconds delay, absl::AnyInvocable<void()> task) {
  const std::lock_guard lock(mutex_);
  tasks_.emplace(std::chrono::steady_clock::now() + delay, std::move(task));
  changed_.notify_all();
}

void Timers::Hurry() {
  const std::lock_guard lock(mutex_);
  hurried_ = true;
  changed_.notify_all();
}

void Timers::Run() {
  std::unique_lock lock(mutex_);
  while (!stopping_ || !tasks_.empty()) {
    if (tasks_.empty()) {
      changed_.wait(lock);
      continue;
    }
    const auto due = tasks_.begin()->first;
    if (!hurried_ && std::chrono::steady_clock::now() < due) {
      changed_.wait_until(lock, due);
      continue;
    }
    auto task = tasks_.extract(tasks_.begin());
    lock.unlock();
    task.mapped()();
    task = {};  // it may hold handles, whose destructors block
    lock.lock();
  }
}

}  // namespace conclave::stress
