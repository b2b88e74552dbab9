// Receives the leases that a client keeps alive, for fast failover (fast_failover.h).
// Called on the lane, so it must not block.
#pragma once

#include <chrono>
#include <cstdint>

namespace conclave::core {

class SessionRegistry {
 public:
  virtual ~SessionRegistry() = default;

  // Records a lease that was granted, before any key is attached to it.
  virtual void Add(int64_t lease, int64_t ttl_s) = 0;
  // Forgets a lease that needs no revocation any more. Ignores an unknown one.
  virtual void Remove(int64_t lease) = 0;
  // Returns the time between a crash and the revocation. Any thread.
  virtual std::chrono::milliseconds crash_delay() const = 0;
};

}  // namespace conclave::core
