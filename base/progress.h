// Estimates how fast a long operation advances, and when it will end. Commands use it for their
// progress line, and members for a diagnosis. The caller supplies the time. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "base/time.h"

namespace conclave {

struct ProgressEstimate {
  uint64_t done = 0;
  uint64_t total = 0;         // 0 if it is unknown
  uint64_t per_second = 0;    // 0 if it is unknown, or the operation does not advance
  uint64_t seconds_left = 0;  // 0 if it is unknown, or the remaining work does not shrink

  // Returns at most 99, because the total may be too low and the operation has not ended.
  uint32_t percent() const;
};

// Averages over the last ten seconds, and estimates nothing during the first one. The total may
// grow, as a leader's log does.
class ProgressEstimator {
 public:
  // Records a sample, and returns the estimate. Starts over if `done` is 0 or has decreased.
  ProgressEstimate Update(Instant now, uint64_t done, uint64_t total);

 private:
  struct Sample {
    Instant at;
    uint64_t done = 0;
    uint64_t total = 0;

    uint64_t left() const { return total > done ? total - done : 0; }
  };
  std::deque<Sample> samples_;
};

enum class ProgressUnit : uint8_t { kNone, kBytes, kLogEntries };

// Returns "42% of 1100 MB, 60 MB/s, about 11 s left", without the parts that are unknown. kNone
// omits the total and the rate.
std::string ProgressText(const ProgressEstimate& estimate, ProgressUnit unit);

}  // namespace conclave
