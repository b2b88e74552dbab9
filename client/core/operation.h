// The library's side of a Future (conclave/future.h): it ends the operation, wakes the thread that
// waits, and decides where the operation's user code runs. Any thread may call all functions.
#pragma once

#include <semaphore.h>

#include <cstdint>
#include <exception>
#include <list>
#include <memory>
#include <mutex>

#include "client/core/environment.h"
#include "conclave/future.h"

namespace conclave::core {
class Core;
}

namespace conclave::internal {

class PendingBase::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl() { sem_init(&woken_, /*pshared=*/0, /*value=*/0); }
  ~Impl() { sem_destroy(&woken_); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Names the operation. Call it before the object is shared. `core` outlives the Future.
  void Attach(core::Core* core, uint64_t operation);

  // Publishes the result. Only the first call counts.
  void End();
  bool ended();
  // Runs user code that the operation needs: on the thread that waits for the operation if there is
  // one, and otherwise as a callback.
  void RunUserCode(Task code);
  // Returns false if the Future was already taken. Otherwise runs `taken` on the lane when it is.
  bool WhenTaken(Task taken);
  // Offers a result that is valid only for a user who is ready for it. Returns true if a thread
  // waits now. Otherwise runs `ready` on the lane once a thread waits or, after Then or Detach, the
  // callback thread is free. The operation must then end at once, unless it has withdrawn.
  bool Offer(Task ready);
  // Withdraws the offer. Returns false if it was already accepted. `ready` runs in either case.
  bool Withdraw();
  // Makes Wait throw `exception`.
  void SetException(std::exception_ptr exception);

 private:
  friend class PendingBase;
  class Waiter;
  enum class OfferState { kNone, kOpen, kAccepted, kWithdrawn };

  // Blocks and runs user code until the operation ends or `wait` is the last one that timed out.
  bool Block(uint64_t wait);
  // Releases `lock`, and wakes the thread that sleeps in Block if there is one.
  void Wake(std::unique_lock<std::mutex> lock);
  void MarkTaken();    // with mutex_ held
  void AnswerOffer();  // with mutex_ held
  // Releases `lock`. Answers the offer on the callback thread, if that thread gets the result.
  void AnswerOfferAsCallback(std::unique_lock<std::mutex> lock);
  void RunNextUserCodeAsCallback();

  core::Core* core_ = nullptr;
  core::Environment* environment_ = nullptr;
  uint64_t operation_ = 0;
  std::mutex mutex_;
  sem_t woken_{};  // a condition variable costs one more system call for each wait
  bool sleeps_ = false;
  bool ended_ = false;
  bool taken_ = false;
  bool has_waiter_ = false;
  bool has_callback_ = false;  // Then or Detach was called
  OfferState offer_ = OfferState::kNone;
  Task when_ready_;
  uint64_t timed_waits_ = 0;    // numbers the calls of WaitFor
  uint64_t timed_out_ = 0;      // the last of them that timed out
  std::shared_ptr<void> wait_;  // of the thread that sleeps (Environment::BeginWait)
  std::list<Task> user_code_;
  Task when_taken_;
  Task done_;
  std::exception_ptr exception_;
};

}  // namespace conclave::internal
