// The hooks of libconclave_faults.so for clocks. The wall clock may be set to any time; monotonic
// clocks never jump, but all clocks may run too fast or too slowly. Whoever waits for a time, or
// for some time, waits by the clock that it sees.
//
// Covered are the calls that C++'s <chrono> and <condition_variable>, semaphores, epoll and
// sleeping make. A wait that has begun keeps its end when the clocks are changed.
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <ctime>

#include "jepsen-style-tests/tools/preload/next.h"
#include "jepsen-style-tests/tools/preload/settings.h"

namespace conclave::preload {

namespace {

constexpr int64_t kNsPerS = 1'000'000'000;
constexpr int64_t kNsPerMs = 1'000'000;
// Of a wait whose end lies beyond all days.
constexpr int64_t kWaitNsMax = 1'000 * 24 * 3'600 * kNsPerS;

int64_t ToNs(const timespec& time) { return time.tv_sec * kNsPerS + time.tv_nsec; }

timespec ToTimespec(int64_t ns) {
  ns = std::max<int64_t>(ns, 0);
  return {.tv_sec = ns / kNsPerS, .tv_nsec = ns % kNsPerS};
}

// An allocator may read the clock, as ASan's does, and dlsym may call the allocator. So the hooks
// that read a clock look up no symbol, and use system calls until the constructor has run.
decltype(&::clock_gettime) next_clock_gettime = nullptr;
decltype(&::gettimeofday) next_gettimeofday = nullptr;

__attribute__((constructor)) void FindClockFunctions() {
  next_clock_gettime = NEXT(clock_gettime);
  next_gettimeofday = NEXT(gettimeofday);
}

int ReadTrueClock(clockid_t clock, timespec* time) {
  if (next_clock_gettime != nullptr) return next_clock_gettime(clock, time);
  return static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
}

int ReadTrueTimeOfDay(timeval* time, void* zone) {
  if (next_gettimeofday != nullptr) return next_gettimeofday(time, zone);
  return static_cast<int>(::syscall(SYS_gettimeofday, time, zone));
}

int64_t TrueTime(clockid_t clock) {
  timespec now{};
  ReadTrueClock(clock, &now);
  return ToNs(now);
}

bool IsWallClock(clockid_t clock) {
  return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
}

// Those that measure processor time are right.
bool IsFaulty(clockid_t clock) {
  return IsWallClock(clock) || clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE ||
         clock == CLOCK_MONOTONIC_RAW || clock == CLOCK_BOOTTIME;
}

int64_t SeenTime(clockid_t clock, const Settings& settings) {
  const double since = static_cast<double>(TrueTime(CLOCK_MONOTONIC) - settings.since_ns);
  const int64_t ahead = IsWallClock(clock) ? settings.wall_ahead_ns : settings.monotonic_ahead_ns;
  return TrueTime(clock) + ahead + static_cast<int64_t>(since * settings.drift);
}

// A thread may still count by the old settings when another one has the new ones: the later answer
// is never the earlier time.
int64_t NeverBack(int64_t now, std::atomic<int64_t>* latest) {
  int64_t seen = latest->load(std::memory_order_relaxed);
  while (seen < now && !latest->compare_exchange_weak(seen, now, std::memory_order_relaxed)) {
  }
  return std::max(seen, now);
}

// How long to wait in truth for what seems to be `ns`.
int64_t TrueWait(int64_t ns, const Settings& settings) {
  const double wait = static_cast<double>(std::min(ns, kWaitNsMax)) / (1 + settings.drift);
  return static_cast<int64_t>(wait);
}

// The true time at which `clock` shows `when`.
timespec TrueDeadline(clockid_t clock, const timespec& when) {
  const Settings settings = CurrentSettings();
  if (settings.since_ns == 0) return when;
  return ToTimespec(TrueTime(clock) + TrueWait(ToNs(when) - SeenTime(clock, settings), settings));
}

int TrueMilliseconds(int timeout) {
  const Settings settings = CurrentSettings();
  if (timeout <= 0 || settings.drift == 0) return timeout;
  const int64_t ns = TrueWait(timeout * kNsPerMs, settings);
  return static_cast<int>((ns + kNsPerMs - 1) / kNsPerMs);
}

// Which clock the condition variable was made for: glibc keeps it in a bit of this word.
clockid_t ClockOf(const pthread_cond_t* condition) {
  constexpr unsigned kMonotonic = 2;
  return (condition->__data.__wrefs & kMonotonic) != 0 ? CLOCK_MONOTONIC : CLOCK_REALTIME;
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const Settings settings = CurrentSettings();
  if (settings.since_ns == 0 || !IsFaulty(clock)) return ReadTrueClock(clock, time);
  if (IsWallClock(clock) && settings.wall_ahead_ns != 0) CountHit(Fault::kClock);
  int64_t now = SeenTime(clock, settings);
  if (clock == CLOCK_MONOTONIC) {
    static std::atomic<int64_t> latest = 0;
    now = NeverBack(now, &latest);
  } else if (clock == CLOCK_BOOTTIME) {
    static std::atomic<int64_t> latest = 0;
    now = NeverBack(now, &latest);
  }
  *time = ToTimespec(now);
  return 0;
}

int gettimeofday(timeval* time, void* zone) noexcept {
  if (CurrentSettings().since_ns == 0) return ReadTrueTimeOfDay(time, zone);
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  *time = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1'000};
  return 0;
}

time_t time(time_t* out) noexcept {
  timespec now{};
  clock_gettime(CLOCK_REALTIME_COARSE, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const timespec* when) {
  const timespec deadline = TrueDeadline(ClockOf(condition), *when);
  return NEXT(pthread_cond_timedwait)(condition, mutex, &deadline);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* when) {
  const timespec deadline = TrueDeadline(clock, *when);
  return NEXT(pthread_cond_clockwait)(condition, mutex, clock, &deadline);
}

int sem_timedwait(sem_t* semaphore, const timespec* when) {
  const timespec deadline = TrueDeadline(CLOCK_REALTIME, *when);
  return NEXT(sem_timedwait)(semaphore, &deadline);
}

int sem_clockwait(sem_t* semaphore, clockid_t clock, const timespec* when) {
  const timespec deadline = TrueDeadline(clock, *when);
  return NEXT(sem_clockwait)(semaphore, clock, &deadline);
}

int epoll_wait(int epoll, epoll_event* events, int count, int timeout) {
  return NEXT(epoll_wait)(epoll, events, count, TrueMilliseconds(timeout));
}

int poll(pollfd* sockets, nfds_t count, int timeout) {
  return NEXT(poll)(sockets, count, TrueMilliseconds(timeout));
}

int nanosleep(const timespec* time, timespec* left) {
  const Settings settings = CurrentSettings();
  if (settings.drift == 0) return NEXT(nanosleep)(time, left);
  const timespec wait = ToTimespec(TrueWait(ToNs(*time), settings));
  return NEXT(nanosleep)(&wait, left);
}

int clock_nanosleep(clockid_t clock, int flags, const timespec* time, timespec* left) {
  const Settings settings = CurrentSettings();
  if (settings.since_ns == 0) return NEXT(clock_nanosleep)(clock, flags, time, left);
  const bool is_deadline = (flags & TIMER_ABSTIME) != 0;
  const timespec wait =
      is_deadline ? TrueDeadline(clock, *time) : ToTimespec(TrueWait(ToNs(*time), settings));
  return NEXT(clock_nanosleep)(clock, flags, &wait, left);
}

}  // extern "C"

}  // namespace conclave::preload
