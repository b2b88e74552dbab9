// A lane within another one, for what stands for a process of its own: it can stand still while the
// others go on, and it can end. Post from any thread, all else on the outer lane.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "base/executor.h"

namespace conclave::chaos {

class InnerLane : public Executor {
 public:
  explicit InnerLane(Executor* outer) : outer_(outer) {}
  ~InnerLane() override {
    End();
    Clear();
  }
  InnerLane(const InnerLane&) = delete;
  InnerLane& operator=(const InnerLane&) = delete;

  void Post(Task task) override {
    // Goes at once, while all that it refers to is there.
    if (std::this_thread::get_id() == thread_ && state_->ended) return;
    const uint64_t id = state_->Keep(std::move(task));
    outer_->Post([state = state_, id] { state->Run(id); });
  }
  TimerId RunAt(Instant when, Task task) override {
    if (state_->ended) return 0;
    const uint64_t id = state_->Keep(std::move(task));
    timers_[id] = outer_->RunAt(when, [this, state = state_, id] {
      timers_.erase(id);
      state->Run(id);
    });
    return id;
  }
  void CancelTimer(TimerId timer) override {
    const auto known = timers_.extract(timer);
    if (!known.empty()) outer_->CancelTimer(known.mapped());
    state_->Take(timer);
  }
  Instant Now() const override { return outer_->Now(); }

  void Pause() { state_->paused = true; }
  // What has come meanwhile runs now, in its order.
  void Resume() {
    state_->paused = false;
    for (const uint64_t id : std::exchange(state_->waiting, {})) {
      outer_->Post([state = state_, id] { state->Run(id); });
    }
  }
  // Nothing runs any more. Tasks of before, and of other threads, stay until they are cleared, for
  // they may hold what must end on the outer lane.
  void End() {
    state_->ended = true;
    for (const auto& [id, timer] : std::exchange(timers_, {})) outer_->CancelTimer(timer);
  }
  // Once it has ended.
  void Clear() {
    while (state_->TakeFirst()) {
    }
  }

 private:
  // Outlives the lane in what it has posted.
  struct State {
    // Any thread.
    uint64_t Keep(Task task) {
      const std::lock_guard lock(mutex);
      tasks.emplace(++last_id, std::move(task));
      return last_id;
    }
    Task Take(uint64_t id) {
      const std::lock_guard lock(mutex);
      auto kept = tasks.extract(id);
      return kept.empty() ? Task() : std::move(kept.mapped());
    }
    // Whether there was one. What it holds may post again as it ends.
    bool TakeFirst() {
      std::unique_lock lock(mutex);
      if (tasks.empty()) return false;
      const auto first = tasks.extract(tasks.begin());
      lock.unlock();
      return true;
    }
    void Run(uint64_t id) {
      if (ended) return;
      if (paused) return waiting.push_back(id);
      Task task = Take(id);
      if (task) task();
    }

    bool paused = false;
    bool ended = false;
    std::deque<uint64_t> waiting;  // while it is paused

    std::mutex mutex;
    uint64_t last_id = 0;            // guarded by mutex
    std::map<uint64_t, Task> tasks;  // guarded by mutex
  };

  Executor* const outer_;
  const std::thread::id thread_ = std::this_thread::get_id();  // the outer lane's
  std::map<uint64_t, TimerId> timers_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace conclave::chaos
