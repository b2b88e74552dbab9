// Hides the result type of a Future, so that the ways to take one are compiled once. Tests only.
// Cancel may be called on any thread.
#pragma once

#include <chrono>
#include <coroutine>
#include <cstdlib>
#include <functional>
#include <optional>
#include <utility>

#include "conclave/future.h"

namespace conclave::stress {

// A coroutine that starts at once, and that its caller destroys.
struct Coroutine {
  struct promise_type {
    Coroutine get_return_object() {
      return {std::coroutine_handle<promise_type>::from_promise(*this)};
    }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };

  std::coroutine_handle<> handle;
};

inline absl::Status StatusOf(const absl::Status& status) { return status; }
template <typename T>
absl::Status StatusOf(const absl::StatusOr<T>& result) {
  return result.status();
}

class AnyFuture {
 public:
  using Done = std::function<void(absl::Status)>;

  virtual ~AnyFuture() = default;

  // These take the future, store its result, and report the result's status.
  virtual absl::Status Wait() = 0;
  virtual void Then(Done done) = 0;
  virtual Coroutine Await(Done done) = 0;
  // Takes the future, and destroys its result on the callback thread.
  virtual void Discard(Done done) = 0;
  virtual void Detach() = 0;

  // These do not take it.
  virtual void Cancel() = 0;
  virtual bool WaitFor(std::chrono::milliseconds longest) = 0;
  virtual void SetTimeout(std::chrono::milliseconds timeout) = 0;
};

template <typename T>
class TypedFuture final : public AnyFuture {
 public:
  TypedFuture(Future<T> future, std::optional<Result<T>>* result)
      : future_(std::move(future)), result_(result) {}

  absl::Status Wait() override { return StatusOf(result_->emplace(future_.Wait())); }
  void Then(Done done) override {
    future_.Then([stored = result_, done = std::move(done)](Result<T> result) {
      done(StatusOf(stored->emplace(std::move(result))));
    });
  }
  Coroutine Await(Done done) override {
    Result<T> result = co_await future_;
    done(StatusOf(result_->emplace(std::move(result))));
  }
  void Discard(Done done) override {
    future_.Then([done = std::move(done)](Result<T> result) { done(StatusOf(result)); });
  }
  void Detach() override { future_.Detach(); }
  void Cancel() override { future_.Cancel(); }
  bool WaitFor(std::chrono::milliseconds longest) override { return future_.WaitFor(longest); }
  void SetTimeout(std::chrono::milliseconds timeout) override {
    future_ = std::move(future_).WithTimeout(timeout);
  }

 private:
  Future<T> future_;
  std::optional<Result<T>>* const result_;
};

}  // namespace conclave::stress
