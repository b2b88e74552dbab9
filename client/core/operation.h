// The library's side of a Future (conclave/future.h): it ends the operation, wakes the thread that
// waits, and decides where the operation's user code runs. Any thread may call all functions.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <exception>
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
  // Makes Wait throw `exception`.
  void SetException(std::exception_ptr exception);

 private:
  friend class PendingBase;
  class Waiter;

  // Blocks and runs user code until the operation ends or `wait` is the last one that timed out.
  bool Block(uint64_t wait);
  void MarkTaken();  // with mutex_ held
  void RunNextUserCodeAsCallback();

  core::Core* core_ = nullptr;
  core::Environment* environment_ = nullptr;
  uint64_t operation_ = 0;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool ended_ = false;
  bool taken_ = false;
  bool has_waiter_ = false;
  uint64_t timed_waits_ = 0;    // numbers the calls of WaitFor
  uint64_t timed_out_ = 0;      // the last of them that timed out
  std::shared_ptr<void> wait_;  // of the thread that sleeps (Environment::BeginWait)
  std::deque<Task> user_code_;
  Task when_taken_;
  Task done_;
  std::exception_ptr exception_;
};

}  // namespace conclave::internal
