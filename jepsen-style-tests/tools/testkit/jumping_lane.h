// The one lane of a fake, on a thread and a clock of its own: its store and its clients run there.
// While a thread of the test waits for the lane, time jumps from timer to timer; else it stands.
// Whatever can happen without time passing happens first, the user's code included: a callback that
// runs holds time back, unless it waits itself.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"

namespace conclave::testing {

class JumpingLane : public Executor, public Clock {
 public:
  JumpingLane();
  // Ends the thread, then drops what is left. Not from the lane.
  ~JumpingLane() override;
  JumpingLane(const JumpingLane&) = delete;
  JumpingLane& operator=(const JumpingLane&) = delete;

  void Post(Task task) override;
  TimerId RunAt(Instant when, Task task) override;
  void CancelTimer(TimerId timer) override;
  Instant Now() const override { return Instant(Duration(now_ns_)); }  // any thread
  int64_t WallMilliseconds() const override {
    return wall_base_ms_ + ToMilliseconds(Now().time_since_epoch());
  }
  // Drops all tasks and timers.
  void Clear();

  // ---- Any thread. ----

  bool IsThisThread() const;
  // Time may jump while somebody keeps what this returns: a thread waits for the lane.
  std::shared_ptr<void> BeginWait();
  // The same code. From now until it has run time stands, but for what it waits for itself.
  Task CountCode(Task code);

  // ---- Any thread but the lane's. ----

  // Runs `begin` on the lane, and returns once the task that it is given has run there.
  void Await(absl::AnyInvocable<void(Task done)> begin);
  void Run(Task task);
  // Time moves on by `duration`. What that brings about has happened on return, unless the caller
  // is itself code that is counted.
  void Advance(Duration duration);

 private:
  struct Shared;
  class Wait;
  class Code;

  void Loop();
  // Runs the next task or the next timer that is due; false if there is none.
  bool RunNext(std::unique_lock<std::mutex>& lock);

  const std::shared_ptr<Shared> shared_;
  const int64_t wall_base_ms_;
  std::atomic<int64_t> now_ns_;
  // The lane's own.
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::map<TimerId, Instant> timer_times_;
  TimerId last_timer_ = 0;

  std::thread thread_;
};

}  // namespace conclave::testing
