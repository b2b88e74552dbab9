// How the calls of a workload went, second by second: what the plots of a report are made of. On
// the lane.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "jepsen-style-tests/checker/verdict.h"

namespace conclave::chaos {

// The calls that ended within one second; latencies are those of calls that succeeded.
struct SecondOfCalls {
  uint64_t ok = 0;
  uint64_t fail = 0;
  uint64_t info = 0;
  int64_t p50_us = 0;
  int64_t p99_us = 0;
  int64_t max_us = 0;
};

class Meter {
 public:
  void Count(checker::Outcome outcome, int64_t took_ns);
  // Runs `told` once, when the next call has succeeded.
  void AwaitOk(std::function<void()> told) { told_ = std::move(told); }
  // What has been counted since it was taken last.
  SecondOfCalls Take();
  // All calls ever counted.
  uint64_t total() const { return total_; }

 private:
  SecondOfCalls present_;
  std::vector<int64_t> took_us_;
  uint64_t total_ = 0;
  std::function<void()> told_;
};

}  // namespace conclave::chaos
