// Engine reads cannot return errors, so corruption that cannot be repaired ends the process. A
// reader that can fail creates a CorruptionGuard instead. While it exists, such a value reads as
// zeros on this thread, and the rows of such a table block as absent. The reader must destroy its
// iterators, check status(), and discard all that it has read if that is not OK.
#pragma once

#include <cstdint>
#include <utility>

#include "absl/status/status.h"

namespace conclave::kv {

class CorruptionGuard {
 public:
  enum class Peers : uint8_t { kAsked, kNotAsked };  // for a copy of the corrupt data

  // Hides the thread's previous guard until it is destroyed.
  explicit CorruptionGuard(Peers peers = Peers::kAsked)
      : peers_(peers), outer_(std::exchange(current_, this)) {}
  ~CorruptionGuard() { current_ = outer_; }
  CorruptionGuard(const CorruptionGuard&) = delete;
  CorruptionGuard& operator=(const CorruptionGuard&) = delete;

  // Returns the first error.
  const absl::Status& status() const { return status_; }
  // Returns true if this thread's guard has an error. Results must then not be cached.
  static bool HasFailed() { return current_ != nullptr && !current_->status_.ok(); }

  // ---- For engines. ----

  // Returns true if this thread's guard has recorded the error, so that the read may continue.
  static bool Absorb(const absl::Status& error) {
    if (current_ != nullptr) current_->status_.Update(error);
    return current_ != nullptr;
  }
  // Returns true if this thread has a guard.
  static bool IsActive() { return current_ != nullptr; }
  // Returns true if a read on this thread may wait for peers.
  static bool MayAskPeers() { return current_ == nullptr || current_->peers_ == Peers::kAsked; }

 private:
  static inline constinit thread_local CorruptionGuard* current_ = nullptr;
  const Peers peers_;
  CorruptionGuard* const outer_;
  absl::Status status_;
};

}  // namespace conclave::kv
