// What coroutines of the client wait for: time, and word from one another. All on the lane that was
// given; only Signal::WakeNow resumes a coroutine before the function that wakes it has returned.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "base/after.h"
#include "base/co.h"
#include "base/executor.h"

namespace conclave::core {

// A task that runs once, later, unless the timer goes before.
class Timer {
 public:
  explicit Timer(Executor* lane) : lane_(lane) {}
  ~Timer() { Cancel(); }
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  void Start(Duration after, Task task) {
    Cancel();
    id_ = lane_->RunAt(After(lane_->Now(), after), [this, task = std::move(task)]() mutable {
      id_ = 0;
      // The task may destroy this timer.
      Task last = std::move(task);
      last();
    });
  }
  void Cancel() {
    if (id_ != 0) lane_->CancelTimer(std::exchange(id_, 0));
  }
  bool running() const { return id_ != 0; }

 private:
  Executor* const lane_;
  TimerId id_ = 0;
};

// Several may set it, one coroutine waits. Once set, the next wait ends at once.
class Signal {
 public:
  explicit Signal(Executor* lane) : lane_(lane) {}
  Signal(const Signal&) = delete;
  Signal& operator=(const Signal&) = delete;

  void Set() {
    if (std::exchange(state_->set, true)) return;
    lane_->Post([state = state_] { state->Wake(); });
  }

  // Resumes the waiting coroutine before it returns, which saves a task. The caller must expect
  // that coroutine to destroy any object that it owns.
  void WakeNow() { std::shared_ptr<State>(state_)->Wake(); }

  // Ends after `longest`, too.
  Co<void> Wait(Duration longest = Duration::max()) {
    Timer timer(lane_);
    Callback<bool> woken([&](const Callback<bool>::Done& done) {
      state_->waiting = done;
      if (longest != Duration::max()) {
        timer.Start(longest, [state = state_] { state->Wake(); });
      }
      if (state_->set) lane_->Post([state = state_] { state->Wake(); });
    });
    co_await woken;
    state_->set = false;
  }

  Co<void> WaitUntil(Instant until) {
    return Wait(until == kNever ? Duration::max() : until - lane_->Now());
  }

 private:
  struct State {
    bool set = false;
    Callback<bool>::Done waiting;

    void Wake() {
      if (const Callback<bool>::Done done = std::exchange(waiting, nullptr)) done(true);
    }
  };

  Executor* const lane_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Wakes all coroutines that wait at that moment. They check their condition in a loop.
class Broadcast {
 public:
  explicit Broadcast(Executor* lane) : lane_(lane) {}

  void Notify() {
    for (Signal* signal : *waiting_) signal->Set();
  }
  Co<void> Wait() { return WaitUntil(kNever); }
  Co<void> WaitUntil(Instant until) {
    Signal signal(lane_);
    const Entry entry(waiting_, &signal);
    co_await signal.WaitUntil(until);
  }

 private:
  class Entry {
   public:
    Entry(std::shared_ptr<std::list<Signal*>> list, Signal* signal)
        : list_(std::move(list)), position_(list_->insert(list_->end(), signal)) {}
    ~Entry() { list_->erase(position_); }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

   private:
    const std::shared_ptr<std::list<Signal*>> list_;
    const std::list<Signal*>::iterator position_;
  };

  Executor* const lane_;
  const std::shared_ptr<std::list<Signal*>> waiting_ = std::make_shared<std::list<Signal*>>();
};

}  // namespace conclave::core
