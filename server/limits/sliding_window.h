// How much of a quota is used up: what one source has asked for within the last period of its
// length. In any such period there is never more than the quota and 1/32 of it; who asks evenly, or
// stays 1/32 below, is never refused. Quotas up to 32 are exact. On the lane of RateLimits.
#pragma once

#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "base/time.h"
#include "server/limits/limit_rules.h"

namespace conclave::server {

class SlidingWindow {
 public:
  // How long until `amount` more is within the quota, if nobody else asks meanwhile; zero if it is
  // now. Something larger than the quota has its turn when nothing else counts any more.
  Duration WaitFor(const Quota& quota, uint64_t amount, Instant now);

  // Counts it. What is larger than the quota counts for as long as it should have taken, but for a
  // day at most.
  void Add(const Quota& quota, uint64_t amount, Instant now);

  // Whether nothing counts any more.
  bool IsEmptyAt(Instant now) const { return runs_.empty() || runs_.back().until <= now; }

 private:
  // Calls within 1/32 of the length, which are forgotten together, the last of them just in time.
  struct Run {
    Instant until;
    uint64_t amount;
  };

  absl::InlinedVector<Run, 2> runs_;  // in the order of `until`, 34 at most
  Instant last_run_began_{};
  uint64_t total_ = 0;
};

}  // namespace conclave::server
