// Warns of what took longer than it should, as etcd does for --warning-unary-request-duration and
// --warning-apply-duration. When much is slow, one line a second stands for all. On one lane.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "base/executor.h"
#include "base/time.h"

namespace conclave::server {

class SlowWarnings {
 public:
  // `others` were slow as well since the last line.
  using Warn = std::function<void(std::string_view what, Duration elapsed, uint64_t others)>;

  // `lane` is not owned. Without `slow_after` nothing is slow.
  SlowWarnings(const Executor* lane, Duration slow_after, Warn warn)
      : lane_(lane), slow_after_(slow_after), warn_(std::move(warn)) {}

  // `what` has just ended.
  void OnEnded(std::string_view what, Duration elapsed);

 private:
  const Executor* const lane_;
  const Duration slow_after_;
  const Warn warn_;
  Instant silent_until_{};
  uint64_t others_ = 0;
};

}  // namespace conclave::server
