#include "jepsen-style-tests/tools/testkit/jumping_lane.h"

#include <pthread.h>

#include <algorithm>
#include <condition_variable>
#include <deque>

#include "base/after.h"
#include "base/check.h"
#include "base/posix_clock.h"

namespace conclave::testing {
namespace {

// Code of the user's that takes longer, in real time, waits for something that we know nothing of:
// time may have to pass before that comes.
constexpr Duration kStuck = Seconds(1);
// Somebody may wait for what never comes. After so long without any news time stands, or the lane
// would keep a core busy for ever.
constexpr Duration kNewsMax = Seconds(24 * 3600);

// The counted code that this thread runs, and how much of it within each other.
struct Running {
  const void* lane = nullptr;
  int pieces = 0;
};
thread_local Running running;
thread_local const JumpingLane* this_lane = nullptr;

}  // namespace

// What other threads may touch after the lane has gone, too.
struct JumpingLane::Shared {
  std::mutex mutex;
  std::condition_variable wake;  // the lane
  std::condition_variable told;  // those who wait in Await and Advance
  std::deque<Task> posted;
  int waits = 0;         // threads that wait for the lane
  int advances = 0;      // of these, those that wait for time itself
  int code = 0;          // pieces of the user's code that run, or are to, and do not wait
  int stuck = 0;         // of these, those that wait for something else
  bool news = false;     // some other thread has done something
  uint64_t settled = 0;  // how often all had happened that needs no time
  int settling = 0;      // threads that wait for the next time
  bool stopping = false;

  // `change` is made with the lock.
  template <typename Change>
  void Tell(const Change& change) {
    const std::lock_guard lock(mutex);
    change();
    news = true;
    wake.notify_one();
  }
};

// Somebody waits for the lane. The code that waits is none that runs.
class JumpingLane::Wait {
 public:
  explicit Wait(std::shared_ptr<Shared> shared)
      : shared_(std::move(shared)), code_(running.lane == shared_.get() ? running.pieces : 0) {
    shared_->Tell([this] {
      ++shared_->waits;
      shared_->code -= code_;
    });
  }
  ~Wait() {
    shared_->Tell([this] {
      --shared_->waits;
      shared_->code += code_;
    });
  }
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

 private:
  const std::shared_ptr<Shared> shared_;
  const int code_;
};

// A piece of the user's code, from when it is known to its end.
class JumpingLane::Code {
 public:
  explicit Code(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {
    shared_->Tell([this] { ++shared_->code; });
  }
  ~Code() {
    shared_->Tell([this] { --shared_->code; });
  }
  Code(const Code&) = delete;
  Code& operator=(const Code&) = delete;

  void Run(Task task) const {
    const Running before = running;
    running = {shared_.get(), before.lane == shared_.get() ? before.pieces + 1 : 1};
    task();
    task = nullptr;  // what it holds may wait, too
    running = before;
  }

 private:
  const std::shared_ptr<Shared> shared_;
};

JumpingLane::JumpingLane()
    : shared_(std::make_shared<Shared>()),
      wall_base_ms_(PosixClock().WallMilliseconds()),
      now_ns_(Duration(Seconds(1)).count()),
      thread_([this] { Loop(); }) {
  pthread_setname_np(thread_.native_handle(), "conclave-fake");
}

JumpingLane::~JumpingLane() {
  shared_->Tell([this] { shared_->stopping = true; });
  thread_.join();
  Clear();
}

void JumpingLane::Post(Task task) {
  const std::lock_guard lock(shared_->mutex);
  shared_->posted.push_back(std::move(task));
  if (IsThisThread()) return;
  shared_->news = true;
  shared_->wake.notify_one();
}

TimerId JumpingLane::RunAt(Instant when, Task task) {
  const TimerId timer = ++last_timer_;
  timers_.emplace(std::make_pair(when, timer), std::move(task));
  timer_times_.emplace(timer, when);
  return timer;
}

void JumpingLane::CancelTimer(TimerId timer) {
  const auto time = timer_times_.extract(timer);
  if (!time.empty()) timers_.extract({time.mapped(), timer});
}

void JumpingLane::Clear() {
  std::deque<Task> posted;
  do {
    // What a task holds may post another one when it goes.
    while (!timers_.empty()) CancelTimer(timers_.begin()->first.second);
    posted.clear();
    const std::lock_guard lock(shared_->mutex);
    posted.swap(shared_->posted);
  } while (!posted.empty() || !timers_.empty());
}

bool JumpingLane::IsThisThread() const { return this_lane == this; }

std::shared_ptr<void> JumpingLane::BeginWait() { return std::make_shared<Wait>(shared_); }

Task JumpingLane::CountCode(Task code) {
  return [counted = std::make_unique<Code>(shared_), code = std::move(code)]() mutable {
    counted->Run(std::move(code));
  };
}

void JumpingLane::Await(absl::AnyInvocable<void(Task done)> begin) {
  CHECK_MSG(!IsThisThread(), "a client's I/O thread must not wait");
  const auto done = std::make_shared<bool>(false);
  {
    const Code asks(shared_);  // time stands until the lane knows what for
    Post([begin = std::move(begin), done, wait = BeginWait(), shared = shared_]() mutable {
      begin([done, wait = std::move(wait), shared]() mutable {
        wait = nullptr;
        const std::lock_guard lock(shared->mutex);
        *done = true;
        shared->told.notify_all();
      });
    });
  }
  std::unique_lock lock(shared_->mutex);
  shared_->told.wait(lock, [&done] { return *done; });
}

void JumpingLane::Run(Task task) {
  Await([&task](Task done) {
    task();
    done();
  });
}

void JumpingLane::Advance(Duration duration) {
  // Code that is counted would wait for its own end.
  const int settles = running.lane == shared_.get() ? 0 : 1;
  uint64_t settled = 0;
  shared_->Tell([this] { ++shared_->advances; });
  Await([&](Task done) {
    RunAt(After(Now(), duration), [&, done = std::move(done)]() mutable {
      shared_->Tell([&] {
        --shared_->advances;
        shared_->settling += settles;
        settled = shared_->settled;
      });
      done();
    });
  });
  if (settles == 0) return;
  std::unique_lock lock(shared_->mutex);
  shared_->told.wait(lock, [&] { return shared_->settled > settled; });
  --shared_->settling;
}

bool JumpingLane::RunNext(std::unique_lock<std::mutex>& lock) {
  Task next;
  if (!shared_->posted.empty()) {
    next = std::move(shared_->posted.front());
    shared_->posted.pop_front();
  } else if (!timers_.empty() && timers_.begin()->first.first <= Now()) {
    auto timer = timers_.extract(timers_.begin());
    timer_times_.erase(timer.key().second);
    next = std::move(timer.mapped());
  } else {
    return false;
  }
  lock.unlock();
  next();
  next = nullptr;
  lock.lock();
  return true;
}

void JumpingLane::Loop() {
  this_lane = this;
  Shared& shared = *shared_;
  Instant last_news = Now();
  std::unique_lock lock(shared.mutex);
  while (!shared.stopping) {
    if (std::exchange(shared.news, false)) last_news = Now();
    if (RunNext(lock)) continue;
    shared.stuck = std::min(shared.stuck, shared.code);
    if (shared.code > shared.stuck) {
      if (shared.wake.wait_for(lock, kStuck) == std::cv_status::timeout) shared.stuck = shared.code;
      continue;
    }
    ++shared.settled;
    if (shared.settling > 0) shared.told.notify_all();
    const Instant next = timers_.empty() ? kNever : timers_.begin()->first.first;
    const Instant latest = shared.advances > 0 ? kNever : After(last_news, kNewsMax);
    if (shared.waits > 0 && next < latest) {
      now_ns_ = next.time_since_epoch().count();
    } else {
      shared.wake.wait(lock);
    }
  }
}

}  // namespace conclave::testing
