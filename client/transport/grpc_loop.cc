#include "client/transport/grpc_loop.h"

#include <grpc/grpc.h>
#include <grpc/support/time.h>
#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>
#include <openssl/crypto.h>
#include <pthread.h>

#include <algorithm>

#include "base/check.h"
#include "base/posix_clock.h"
#include "client/transport/blocked_signals.h"

namespace conclave::core {
namespace {

// A busy loop alternates between this many batches of tasks and this many completions, so that
// neither can starve the other.
constexpr int kBatchesPerTurn = 16;
constexpr int kCompletionsPerTurn = 256;
// Stop leaves the thread in the background after this long without a completion, or if more
// operations are pending than gRPC can cancel in about that time.
constexpr Duration kStalledAfter = Milliseconds(100);
constexpr size_t kMaxAwaited = 2000;

// After a completion the thread waits no longer than this. The timers of a call that TryRunHere
// starts meanwhile are later, so that call need not wake the thread.
constexpr Duration kWaitAfterCompletion = Milliseconds(500);

thread_local const GrpcLoop* current_loop = nullptr;

gpr_timespec ToGrpcDeadline(Instant deadline, Instant now) {
  if (deadline == kNever) return gpr_inf_future(GPR_CLOCK_MONOTONIC);
  if (deadline <= now) return gpr_inf_past(GPR_CLOCK_MONOTONIC);
  return gpr_time_from_nanos((deadline - now).count(), GPR_TIMESPAN);
}

}  // namespace

GrpcLoop::GrpcLoop()
    : queue_(std::make_unique<grpc::CompletionQueue>()),
      alarm_(std::make_unique<grpc::Alarm>()),
      now_(PosixClock().Now()) {}

GrpcLoop::~GrpcLoop() = default;

GrpcLoop::Handle GrpcLoop::Start() {
  // gRPC starts threads here, and later from those threads and from the loop's.
  const BlockedSignals blocked;
  // gRPC is never shut down. After a write has filled a socket, grpc_shutdown waits up to 10 s for
  // a polling thread, and blocks grpc_init meanwhile.
  static std::once_flag initialized;
  std::call_once(initialized, [] {
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);  // threads may use TLS during exit
    grpc_init();
  });
  const std::shared_ptr<GrpcLoop> loop(new GrpcLoop);
  loop->thread_ = std::thread([loop] { loop->Run(); });
  pthread_setname_np(loop->thread_.native_handle(), "conclave-client");
  loop->self_ = loop;
  return Handle(loop.get());
}

void GrpcLoop::Stop::operator()(GrpcLoop* loop) const {
  CHECK(!IsCurrent(loop));
  const std::shared_ptr<GrpcLoop> self = std::move(loop->self_);
  std::unique_lock lock(loop->mutex_);
  loop->phase_ = Phase::kStopping;
  loop->Wake(std::move(lock));
  lock = std::unique_lock(loop->mutex_);
  loop->phase_changed_.wait(lock, [loop] { return loop->phase_ != Phase::kStopping; });
  const bool finished = loop->phase_ == Phase::kFinished;
  lock.unlock();
  if (finished) {
    loop->thread_.join();
  } else {
    loop->thread_.detach();
  }
}

bool GrpcLoop::IsCurrent(const GrpcLoop* loop) { return current_loop == loop; }

void GrpcLoop::Post(Task task) {
  std::unique_lock lock(mutex_);
  posted_.push_back(std::move(task));
  Wake(std::move(lock));
}

bool GrpcLoop::TryRunHere(absl::FunctionRef<void()> task) {
  std::unique_lock lock(mutex_);
  if (!waiting_ || borrowed_ || !posted_.empty()) return false;
  borrowed_ = true;
  lock.unlock();
  const GrpcLoop* const own_loop = std::exchange(current_loop, this);
  now_ = PosixClock().Now();
  task();
  current_loop = own_loop;
  lock.lock();
  borrowed_ = false;
  returned_.notify_one();
  if (NextTimer() < wakes_at_) Wake(std::move(lock));
  return true;
}

void GrpcLoop::Wake(std::unique_lock<std::mutex> lock) {
  if (!waiting_ || alarm_set_) return;
  alarm_set_ = true;
  ++waking_;
  // The thread needs the mutex as soon as it wakes.
  lock.unlock();
  alarm_->Set(queue_.get(), gpr_inf_past(GPR_CLOCK_MONOTONIC), nullptr);
  --waking_;
}

TimerId GrpcLoop::RunAt(Instant when, Task task) {
  const TimerId timer = ++last_timer_;
  timers_.emplace(std::make_pair(when, timer), std::move(task));
  timer_times_.emplace(timer, when);
  return timer;
}

void GrpcLoop::CancelTimer(TimerId timer) {
  const auto time = timer_times_.extract(timer);
  // The task is destroyed after it has left the map, because its destructor may use timers.
  if (!time.empty()) timers_.extract({time.mapped(), timer});
}

void GrpcLoop::Run() {
  current_loop = this;
  bool completed = false;
  while (true) {
    for (int i = 0; i < kBatchesPerTurn && RunTasks(); ++i) {
    }
    std::unique_lock lock(mutex_);
    const bool idle = posted_.empty();
    if (idle && phase_ != Phase::kRunning) break;
    const Instant deadline =
        std::min(NextTimer(), completed ? now_ + kWaitAfterCompletion : kNever);
    waiting_ = idle;
    wakes_at_ = deadline;
    lock.unlock();
    if (idle) {
      completed = Poll(deadline);
    } else {
      for (int i = 0; i < kCompletionsPerTurn && Poll(Instant::min()); ++i) {
      }
    }
    RunDueTimers();
  }
  Finish();
}

bool GrpcLoop::RunTasks() {
  {
    const std::lock_guard lock(mutex_);
    if (posted_.empty()) return false;
    batch_.swap(posted_);
  }
  for (Task& task : batch_) {
    now_ = PosixClock().Now();
    task();
    task = nullptr;  // releases its captures before the next task runs
  }
  batch_.clear();
  return true;
}

void GrpcLoop::RunDueTimers() {
  if (timers_.empty()) return;
  now_ = PosixClock().Now();
  const Instant due = now_;
  while (!timers_.empty() && timers_.begin()->first.first <= due) {
    auto timer = timers_.extract(timers_.begin());
    timer_times_.erase(timer.key().second);
    timer.mapped()();
    now_ = PosixClock().Now();
  }
}

bool GrpcLoop::Poll(Instant deadline) {
  void* tag = nullptr;
  bool ok = false;
  const bool completed =
      queue_->AsyncNext(&tag, &ok, ToGrpcDeadline(deadline, PosixClock().Now())) ==
      grpc::CompletionQueue::GOT_EVENT;
  {
    std::unique_lock lock(mutex_);
    waiting_ = false;
    returned_.wait(lock, [this] { return !borrowed_; });
    if (completed && tag == nullptr) alarm_set_ = false;
  }
  if (completed && tag != nullptr) {
    --pending_;
    now_ = PosixClock().Now();
    static_cast<GrpcTag*>(tag)->Done(ok);
  }
  return completed;
}

void GrpcLoop::Finish() {
  do {
    while (!timers_.empty()) CancelTimer(timers_.begin()->first.second);
  } while (RunTasks());
  while (pending_ > 0) {
    if (pending_ <= kMaxAwaited && Poll(PosixClock().Now() + kStalledAfter)) continue;
    Enter(Phase::kInBackground);
    Poll(kNever);
  }
  while (waking_ > 0) std::this_thread::yield();
  queue_->Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok)) {
  }
  alarm_.reset();
  queue_.reset();
  Enter(Phase::kFinished);
}

void GrpcLoop::Enter(Phase phase) {
  const std::lock_guard lock(mutex_);
  phase_ = phase;
  phase_changed_.notify_one();
}

}  // namespace conclave::core
