// What a simulated process needs besides its main executor in order to open a server::Member.
// One thread.
#pragma once

#include <deque>
#include <memory>
#include <utility>

#include "base/random.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"
#include "server/api/common/authentication.h"
#include "server/auth/cheap_hash.h"
#include "server/auth/simple_tokens.h"

namespace conclave::sim {

// The lane that may block: a flush runs in one go, but only after the time it takes. It holds its
// tasks itself, for they hold engines, which must not outlive the process.
class BackgroundLane : public Executor {
 public:
  BackgroundLane(MemberLane* lane, Duration delay) : lane_(lane), delay_(delay) {}
  void Post(Task task) override {
    tasks_.push_back(std::move(task));
    lane_->RunAt(lane_->Now() + delay_, [this] {
      Task next = std::move(tasks_.front());
      tasks_.pop_front();
      next();
    });
  }
  // Forgets what was posted; the lane must have ended.
  void Drop() { tasks_.clear(); }
  TimerId RunAt(Instant when, Task task) override { return lane_->RunAt(when, std::move(task)); }
  void CancelTimer(TimerId timer) override { lane_->CancelTimer(timer); }
  Instant Now() const override { return lane_->Now(); }

 private:
  MemberLane* const lane_;
  const Duration delay_;
  std::deque<Task> tasks_;
};

// Returns simple tokens and a cheap password hash. A certificate names its user.
inline server::AuthenticationParts SimulatedAuthentication(const Clock* clock, Executor* background,
                                                           Random random) {
  return {.tokens = std::make_unique<server::SimpleTokens>(Seconds(300), clock),
          .password_hash = std::make_unique<server::CheapHash>(),
          .background = background,
          .draw_token_prefix =
              [random]() mutable {
                return server::NewTokenPrefix([&random](char* out, size_t size) {
                  for (size_t i = 0; i < size; ++i) out[i] = static_cast<char>(random.Next());
                });
              },
          .certificates_name_users = true};
}

}  // namespace conclave::sim
