// A timer lease only measures time, and is not expected to be renewed. The leader checkpoints it
// often, so that a leader change hardly extends it (docs/reference/api.md). The ID marks it,
// which needs no change to etcd's API or to the log. Pure functions.
#pragma once

#include <cstdint>

namespace conclave::kv {

inline constexpr uint64_t kTimerLeaseMask = 0xff'ffff;
inline constexpr uint64_t kTimerLeaseSuffix = 0x71'3e70;

// Returns a positive ID for a timer lease, made from 64 random bits.
constexpr int64_t TimerLeaseId(uint64_t random) {
  return static_cast<int64_t>(((random >> 1) & ~kTimerLeaseMask) | kTimerLeaseSuffix);
}

// Returns true for the ID of a timer lease. A match by chance costs only additional checkpoints.
constexpr bool IsTimerLease(int64_t id) {
  return (static_cast<uint64_t>(id) & kTimerLeaseMask) == kTimerLeaseSuffix;
}

}  // namespace conclave::kv
