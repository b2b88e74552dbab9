// Decides when a burst of changes is rendered: once no change has come for a quiet time, but no
// later than a limit after the first one. The caller passes the time. One thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace conclave::ctl {

class Debounce {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Debounce(std::chrono::nanoseconds quiet, std::chrono::nanoseconds longest)
      : quiet_(quiet), longest_(longest) {}

  // Notes a change, and returns the time to render it unless another one follows.
  Time OnChange(Time now) {
    if (!first_) first_ = now;
    return std::min(now + quiet_, *first_ + longest_);
  }
  // Returns true if the burst must be rendered, whatever follows.
  bool IsOverdue(Time now) const { return first_ && now >= *first_ + longest_; }
  // Ends the burst.
  void Reset() { first_.reset(); }

 private:
  const std::chrono::nanoseconds quiet_;
  const std::chrono::nanoseconds longest_;
  std::optional<Time> first_;
};

}  // namespace conclave::ctl
