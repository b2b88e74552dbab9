// The state behind every handle with a Next function: watchers, observers, pagers and streams. It
// fetches one item at a time from a source on the lane and keeps the item until a Future takes it,
// so a Next that is cancelled or dropped loses neither an item nor the work done for it. Any
// thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/core/lane_tools.h"
#include "client/core/runtime.h"

namespace conclave::core {

template <typename T>
class Feed : public std::enable_shared_from_this<Feed<T>> {
 public:
  // `source` has a function `Co<absl::StatusOr<T>> Next()`. It is used and destroyed on the lane.
  template <typename Source>
  Feed(Runtime* runtime, std::shared_ptr<Source> source)
      : runtime_(runtime),
        state_(std::make_shared<State>(runtime->core().get(),
                                       [source = std::move(source)] { return source->Next(); })),
        in_use_(state_.get(), [state = state_](State*) { StopSoon(state); }) {}

  Future<T> Next() {
    return runtime_->Run<T>([state = state_, in_use = in_use_](Core&) { return Fill(state); },
                            [state = state_] { return state->Take(); });
  }

  void Each(absl::AnyInvocable<void(absl::StatusOr<T>)> each) {
    const std::lock_guard lock(each_mutex_);
    each_ = std::move(each);
    has_each_ = true;
    FetchForEach();
  }

  // Ends Each, and ends every Next with Cancelled.
  void Cancel() {
    if (!state_->cancelled.exchange(true)) StopSoon(state_);
    // A thread that does not exist in the child may hold the mutex.
    if (runtime_->environment().InForkedChild()) return;
    const std::lock_guard until_each_returns(each_mutex_);
  }

  // Ends Each, but lets a waiting Next finish. The handle's destructor calls it, while the runtime
  // still exists. No other function may be called afterwards.
  void Release() {
    if (has_each_) Cancel();
    in_use_ = nullptr;
  }

 private:
  struct State {
    State(Core* its_core, std::function<Co<absl::StatusOr<T>>()> its_fetch)
        : core(its_core), fetch(std::move(its_fetch)), changed(&core->lane()) {}

    bool Ready() {
      const std::lock_guard lock(mutex);
      return cancelled || item.has_value();
    }
    absl::StatusOr<T> Take() {
      const std::lock_guard lock(mutex);
      if (cancelled) return absl::CancelledError("the call was cancelled");
      if (!item) return absl::FailedPreconditionError("another call of Next has taken the result");
      return *std::exchange(item, std::nullopt);
    }

    Core* const core;
    std::atomic<bool> cancelled = false;
    std::mutex mutex;
    std::optional<absl::StatusOr<T>> item;  // guarded by mutex
    // Lane.
    std::function<Co<absl::StatusOr<T>>()> fetch;
    bool fetching = false;
    uint64_t fetcher = 0;
    Broadcast changed;
  };

  static Co<void> Fetch(std::shared_ptr<State> state) {
    Co<absl::StatusOr<T>> fetch = state->fetch();
    absl::StatusOr<T> item = co_await fetch;
    const std::lock_guard lock(state->mutex);
    state->item.emplace(std::move(item));
    state->fetching = false;
    state->changed.Notify();
  }

  static Co<absl::Status> Fill(std::shared_ptr<State> state) {
    while (!state->Ready()) {
      if (std::exchange(state->fetching, true)) {
        co_await state->changed.Wait();
      } else {
        state->fetcher = state->core->Start(Fetch(state));
      }
    }
    co_return absl::OkStatus();
  }

  static void StopSoon(const std::shared_ptr<State>& state) {
    state->core->Post([state] {
      state->core->Stop(state->fetcher);
      state->fetch = nullptr;
      state->changed.Notify();
    });
  }

  void FetchForEach() {
    Next().Then([weak = this->weak_from_this()](absl::StatusOr<T> item) {
      const std::shared_ptr<Feed> self = weak.lock();
      if (self == nullptr) return;
      const bool last = !item.ok();
      const std::lock_guard lock(self->each_mutex_);
      if (self->state_->cancelled) return;
      self->each_(std::move(item));
      if (!last && !self->state_->cancelled) self->FetchForEach();
    });
  }

  Runtime* const runtime_;
  const std::shared_ptr<State> state_;
  // The handle and each open Next have a copy. The last one stops the source.
  std::shared_ptr<void> in_use_;
  std::recursive_mutex each_mutex_;  // held while `each_` runs, which may call Cancel
  std::atomic<bool> has_each_ = false;
  absl::AnyInvocable<void(absl::StatusOr<T>)> each_;
};

}  // namespace conclave::core
