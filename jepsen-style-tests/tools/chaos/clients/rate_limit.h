// Lets the clients of a workload make so many calls a second together, however many each of their
// operations takes. Who has fallen behind, because the cluster did not answer, does not catch up.
// On the lane.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/time.h"

namespace conclave::chaos {

class RateLimit {
 public:
  explicit RateLimit(double calls_a_second)
      : between_ns_(static_cast<int64_t>(1e9 / calls_a_second)) {}

  // A call begins.
  void Called() { ++unpaid_; }

  // How long a client rests that has just ended an operation, and whose last calls have all failed,
  // so many of them.
  Duration RestFor(uint64_t failures, int64_t now_ns) {
    free_ns_ = std::max(free_ns_, now_ns - kBehindMaxNs) + between_ns_ * std::exchange(unpaid_, 0);
    const Duration turn(std::max<int64_t>(0, free_ns_ - now_ns));
    if (failures == 0) return turn;
    return std::max(turn, kAfterFailure * (int64_t{1} << std::min<uint64_t>(failures, 6)));
  }

 private:
  static constexpr int64_t kBehindMaxNs = 20'000'000;
  static constexpr Duration kAfterFailure = Milliseconds(2);

  const int64_t between_ns_;
  int64_t free_ns_ = 0;  // when the next operation may begin
  int64_t unpaid_ = 0;
};

}  // namespace conclave::chaos
