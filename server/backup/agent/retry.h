// Repeats the calls of a store that fail with Unavailable. The pauses are random, and their upper
// bound doubles from 0.2 to 5 seconds. Any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace conclave::backup {

struct RetryPolicy {
  // A call is tried four times, and then until its limit has passed.
  std::chrono::nanoseconds read_limit = {};
  std::chrono::nanoseconds write_limit = {};
  const std::atomic<bool>* cancelled = nullptr;
  // Receives the error before each attempt after the fourth, on the thread of the call.
  std::function<void(const absl::Status&)> report = {};
  bool sleeps = true;  // tests only count the pauses

  // Returns the result of the last attempt, or Cancelled if `cancelled` is set during a pause.
  absl::Status Run(std::chrono::nanoseconds limit, absl::FunctionRef<absl::Status()> attempt) const;
};

}  // namespace conclave::backup
