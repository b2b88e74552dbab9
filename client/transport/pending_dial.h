// Counts the attempts to connect of all clients in this process. They share gRPC's poller, which
// completes no handshake in time if hundreds of them start at once. Thread-safe.
#pragma once

#include <atomic>

#include "base/executor.h"

namespace conclave::core {

// One attempt. Create and destroy it on the thread of `lane`.
class PendingDial {
 public:
  explicit PendingDial(Executor* lane)
      : lane_(lane), timer_(lane->RunAt(lane->Now() + kCountedFor, [this] { End(); })) {
    ++count_;
  }
  ~PendingDial() { End(); }
  PendingDial(const PendingDial&) = delete;
  PendingDial& operator=(const PendingDial&) = delete;

  // Stops counting this attempt.
  void End() {
    if (timer_ == 0) return;
    lane_->CancelTimer(timer_);
    timer_ = 0;
    --count_;
  }
  // Returns true if further attempts should wait.
  static bool AreMany() { return count_ >= kMany; }

 private:
  static constexpr int kMany = 8;
  // An endpoint that does not answer must not keep clients from the others.
  static constexpr Duration kCountedFor = Milliseconds(200);
  static inline std::atomic<int> count_ = 0;

  Executor* const lane_;
  TimerId timer_;
};

}  // namespace conclave::core
