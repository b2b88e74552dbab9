// A thread of a simulated process that may block. Its tasks run in order on the process's executor,
// each after a random delay and after the time that the one before has spent.
#pragma once

#include <algorithm>
#include <deque>
#include <utility>
#include "base/random.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"

namespace conclave::sim::library {

class Worker : public Executor, public Clock {
 public:
  Worker(MemberLane* lane, Random* random, Duration delay_max)
      : lane_(lane), random_(random), delay_max_(delay_max) {}

  // Keeps the thread busy for `time`.
  void Spend(Duration time) { busy_until_ = Now() + time; }

  void Post(Task task) override {
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) RunFirstLater();
  }
  TimerId RunAt(Instant when, Task task) override { return lane_->RunAt(when, std::move(task)); }
  void CancelTimer(TimerId timer) override { lane_->CancelTimer(timer); }
  Instant Now() const override { return std::max(lane_->Now(), busy_until_); }
  int64_t WallMilliseconds() const override { return lane_->WallMilliseconds(); }

 private:
  void RunFirstLater() {
    lane_->RunAt(Now() + Duration(random_->Below(delay_max_.count())), [this] {
      tasks_.front()();
      tasks_.pop_front();
      if (!tasks_.empty()) RunFirstLater();
    });
  }

  MemberLane* const lane_;
  Random* const random_;
  const Duration delay_max_;
  Instant busy_until_;
  std::deque<Task> tasks_;
};

}  // namespace conclave::sim::library
