// Those who wait to be told once of something that may never come, and may have gone by then. On
// one lane.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"

namespace conclave::server {

class Waiters {
 public:
  // Runs `then` in the next TellAll, unless `with` has gone.
  void Add(std::weak_ptr<void> with, absl::AnyInvocable<void()> then) {
    if (waiters_.size() >= forget_at_) {
      std::erase_if(waiters_, [](const Waiter& waiter) { return waiter.with.expired(); });
      forget_at_ = 2 * waiters_.size() + kFew;
    }
    waiters_.push_back({std::move(with), std::move(then)});
  }
  // Who waits again on being told is told the next time.
  void TellAll() {
    for (Waiter& waiter : std::exchange(waiters_, {})) {
      if (!waiter.with.expired()) waiter.then();
    }
  }

 private:
  static constexpr size_t kFew = 64;
  struct Waiter {
    std::weak_ptr<void> with;
    absl::AnyInvocable<void()> then;
  };

  std::vector<Waiter> waiters_;
  size_t forget_at_ = kFew;
};

}  // namespace conclave::server
