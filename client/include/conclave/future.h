// The result of an asynchronous operation. Each such operation returns a Future. Take it exactly
// once, with Wait, Then, co_await or Detach. A Future that is destroyed before it was taken cancels
// its operation. One thread at a time may use a Future, but any thread may call Cancel at any time.
//
//   absl::StatusOr<conclave::Written> put = client.Put("greeting", "hello").Wait();
//   client.Get("greeting").Then([](auto found) { ... });   // runs on the client's callback thread
//   const auto found = co_await client.Get("greeting");    // resumes on the callback thread
//   auto hold = mutex.Lock().WithTimeout(10s).Wait();      // times out after 10 s
//
// Every Future can fail with these errors, in addition to those that its function names:
//   Cancelled           Cancel or Client::Close was called
//   DeadlineExceeded    the limit of WithTimeout has passed
//   FailedPrecondition  the result was already taken, or this process is a forked child
//
// GCC 12 miscompiles some uses of co_await. Let it stand alone or initialise a variable, and do not
// construct a struct that has strings, such as ConfigChange, inside the expression. A braced list
// for HoldOptions is safe.
#pragma once

#include <chrono>
#include <coroutine>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"

#pragma GCC visibility push(default)
namespace conclave {

// The result of an operation: absl::StatusOr<T>, or absl::Status if it has no value.
template <typename T>
using Result = std::conditional_t<std::is_void_v<T>, absl::Status, absl::StatusOr<T>>;

namespace internal {

// The state that a Future shares with its operation (client/core/operation.h).
class PendingBase {
 public:
  PendingBase();
  virtual ~PendingBase();
  PendingBase(const PendingBase&) = delete;
  PendingBase& operator=(const PendingBase&) = delete;

  void Wait();
  bool WaitFor(std::chrono::milliseconds longest);
  void Then(absl::AnyInvocable<void()> done);
  void Detach();
  void Cancel();
  void CancelAfter(std::chrono::milliseconds timeout);

  class Impl;
  Impl& impl() { return *impl_; }

 private:
  const std::shared_ptr<Impl> impl_;
};

template <typename T>
class Pending : public PendingBase {
 public:
  // One of the two is set when the operation ends. `make` runs only if the result is taken. That
  // matters for a handle, which keeps the client alive, and for an item that taking consumes.
  std::optional<Result<T>> result;
  absl::AnyInvocable<Result<T>()> make;

  Result<T> Take() {
    if (make) result.emplace(std::exchange(make, nullptr)());
    if (!result) {
      return absl::FailedPreconditionError(
          "cannot use the client in a child of fork: call exec, or fork before the first Client");
    }
    if (std::exchange(taken_, true)) {
      return absl::FailedPreconditionError("this Future's result was taken before");
    }
    return *std::move(result);
  }

 private:
  bool taken_ = false;
};

}  // namespace internal

template <typename T>
class [[nodiscard]] Future {
 public:
  // For the library: `client` keeps the connection alive for as long as this Future exists.
  Future(std::shared_ptr<internal::Pending<T>> pending, std::shared_ptr<void> client)
      : client_(std::move(client)), pending_(std::move(pending)) {}
  Future(Future&& other) noexcept
      : client_(std::move(other.client_)),
        pending_(std::move(other.pending_)),
        taken_(std::exchange(other.taken_, true)) {}
  // Cancels this Future's previous operation, unless it was taken.
  Future& operator=(Future&& other) noexcept {
    Future previous(std::move(other));
    std::swap(client_, previous.client_);
    std::swap(pending_, previous.pending_);
    std::swap(taken_, previous.taken_);
    return *this;
  }
  // Cancels the operation, unless it was taken.
  ~Future() {
    if (!taken_) pending_->Cancel();
  }

  // Blocks until the operation has ended and returns its result. A callback may call it too.
  Result<T> Wait() {
    taken_ = true;
    pending_->Wait();
    return pending_->Take();
  }

  // Blocks for `longest` at most. Returns true if the operation has ended, so that Wait returns at
  // once. Otherwise the operation continues. It does not take the Future. It starts an Update and
  // runs its function as Wait does, which can take longer than `longest`.
  [[nodiscard]] bool WaitFor(std::chrono::milliseconds longest) {
    return pending_->WaitFor(longest);
  }

  // Returns the same operation with a time limit, counted from now. When the limit passes, the
  // operation is cancelled and fails with DeadlineExceeded. Does not block.
  Future WithTimeout(std::chrono::milliseconds timeout) && {
    pending_->CancelAfter(timeout);
    return std::move(*this);
  }

  // Calls `done` once with the result, on the callback thread. Does not block.
  void Then(absl::AnyInvocable<void(Result<T>)> done) {
    taken_ = true;
    pending_->Then(
        [pending = pending_, done = std::move(done)]() mutable { done(pending->Take()); });
  }

  // Lets the operation continue and discards its result. Does not block.
  void Detach() {
    taken_ = true;
    pending_->Detach();
  }

  // Makes the operation fail soon with Cancelled, unless it completes first. Does not block, and
  // also works after the Future was taken. MayBeApplied reports whether a cancelled write may still
  // take effect.
  void Cancel() {
    if (pending_ != nullptr) pending_->Cancel();
  }

  // Returns the result to a coroutine, which resumes on the callback thread. Destroying a coroutine
  // that waits cancels the operation. Destroy it on the callback thread.
  auto operator co_await() {
    taken_ = true;
    return Awaiter(pending_);
  }

 private:
  class Awaiter {
   public:
    explicit Awaiter(std::shared_ptr<internal::Pending<T>> pending)
        : pending_(std::move(pending)) {}
    Awaiter(const Awaiter&) = delete;
    Awaiter& operator=(const Awaiter&) = delete;
    ~Awaiter() {
      if (!*waiting_) return;
      *waiting_ = nullptr;
      pending_->Cancel();
    }

    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> waiting) {
      *waiting_ = waiting;
      // The coroutine may resume, and destroy this object, before Then returns.
      const std::shared_ptr<internal::Pending<T>> pending = pending_;
      pending->Then([state = waiting_] {
        if (const std::coroutine_handle<> next = std::exchange(*state, nullptr)) next.resume();
      });
    }
    Result<T> await_resume() { return pending_->Take(); }

   private:
    const std::shared_ptr<internal::Pending<T>> pending_;
    const std::shared_ptr<std::coroutine_handle<>> waiting_ =
        std::make_shared<std::coroutine_handle<>>();
  };

  std::shared_ptr<void> client_;
  std::shared_ptr<internal::Pending<T>> pending_;
  bool taken_ = false;
};

}  // namespace conclave
#pragma GCC visibility pop
