// A thread that runs tasks after a delay, so that cancellations come from another thread than the
// call. Tests only. Any thread may use it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "absl/functional/any_invocable.h"

namespace conclave::stress {

class Timers {
 public:
  Timers() = default;
  // Runs the remaining tasks at once.
  ~Timers();

  // Runs `task` after `delay`. Tasks that are due run in order.
  void After(std::chrono::microseconds delay, absl::AnyInvocable<void()> task);
  // Ignores all delays from now on.
  void Hurry();

 private:
  void Run();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::multimap<std::chrono::steady_clock::time_point, absl::AnyInvocable<void()>> tasks_;
  bool hurried_ = false;
  bool stopping_ = false;
  std::thread thread_{[this] { Run(); }};
};

}  // namespace conclave::stress
