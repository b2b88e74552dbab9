// An executor whose thread also polls a gRPC completion queue. Tasks, timers, socket I/O and gRPC's
// completions all run on that thread, one at a time, so a call needs no further thread switch.
//
// It uses a completion queue and not gRPC's callback API, whose threads sleep for 100 ms after an
// idle second and cannot watch a channel's state.
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/executor.h"

namespace grpc {
class Alarm;
class CompletionQueue;
}  // namespace grpc

namespace conclave::core {

// Receives the completion of one gRPC operation, on the loop's thread.
class GrpcTag {
 public:
  virtual void Done(bool ok) = 0;

 protected:
  ~GrpcTag() = default;
};

class GrpcLoop final : public Executor {
 public:
  // Runs all posted tasks and those that they post, drops the timers, and waits for gRPC's
  // operations, which must have been cancelled. The thread finishes in the background if there are
  // thousands, or if one is a write to a full socket, which gRPC cannot cancel. Must not be called
  // on the loop's thread.
  struct Stop {
    void operator()(GrpcLoop* loop) const;
  };
  using Handle = std::unique_ptr<GrpcLoop, Stop>;

  // Starts the thread, and initializes gRPC for the rest of the process's life. All these threads
  // block asynchronous signals.
  static Handle Start();
  ~GrpcLoop() override;

  void Post(Task task) override;
  TimerId RunAt(Instant when, Task task) override;
  void CancelTimer(TimerId timer) override;
  Instant Now() const override { return now_; }

  // If the loop is idle, runs `task` on the calling thread in the loop's place and returns true.
  // That saves a thread switch. The task must not block or start threads. Any thread.
  bool TryRunHere(absl::FunctionRef<void()> task);

  // Returns true on the thread of `loop`, which may have been destroyed. Any thread.
  static bool IsCurrent(const GrpcLoop* loop);

  // Returns the queue for gRPC operations whose tags come from Expect.
  grpc::CompletionQueue* queue() { return queue_.get(); }
  // Counts one operation as pending, and returns the tag to give to gRPC. On the loop's thread.
  void* Expect(GrpcTag* tag) {
    ++pending_;
    return tag;
  }

 private:
  enum class Phase { kRunning, kStopping, kInBackground, kFinished };

  GrpcLoop();

  // Interrupts the thread's wait, if it is waiting. Releases `lock`.
  void Wake(std::unique_lock<std::mutex> lock);
  void Run();
  // Runs the tasks that are posted now. Returns false if there were none.
  bool RunTasks();
  void RunDueTimers();
  Instant NextTimer() const { return timers_.empty() ? kNever : timers_.begin()->first.first; }
  // Handles one completion. Returns false if there was none until `deadline`.
  bool Poll(Instant deadline);
  void Finish();
  void Enter(Phase phase);

  std::unique_ptr<grpc::CompletionQueue> queue_;
  std::unique_ptr<grpc::Alarm> alarm_;  // its tag is nullptr
  std::atomic<int> waking_ = 0;         // threads that are setting the alarm

  std::mutex mutex_;
  std::condition_variable phase_changed_;
  Phase phase_ = Phase::kRunning;  // guarded by mutex_
  std::vector<Task> posted_;       // guarded by mutex_
  bool waiting_ = false;           // the thread is in Poll or about to be; guarded by mutex_
  bool alarm_set_ = false;         // guarded by mutex_
  Instant wakes_at_;               // while waiting_; guarded by mutex_
  bool borrowed_ = false;          // TryRunHere is running a task; guarded by mutex_
  std::condition_variable returned_;

  // Used only by the thread, or by TryRunHere while the thread waits.
  std::vector<Task> batch_;
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::unordered_map<TimerId, Instant> timer_times_;
  TimerId last_timer_ = 0;
  Instant now_;
  size_t pending_ = 0;

  std::shared_ptr<GrpcLoop> self_;  // the handle's reference; the thread has another
  std::thread thread_;
};

}  // namespace conclave::core
