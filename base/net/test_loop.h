// An event loop for tests, with a clock that only the test moves: a timeout of seconds passes at
// once and never by itself, while the sockets are real ones. Server and client of a test share the
// loop, so there is one thread and no sleep. Test code only.
#pragma once

#include <sys/socket.h>

#include <atomic>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/net/event_loop.h"
#include "base/posix_clock.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {

// A clock that stands still until the test calls Skip. Any thread may read it.
class SkippingClock : public Clock {
 public:
  Instant Now() const override { return Instant(Duration(now_)); }
  int64_t WallMilliseconds() const override {
    return kWallBaseMs + ToMilliseconds(Now().time_since_epoch());
  }
  void Skip(Duration duration) { now_ += duration.count(); }

 private:
  static constexpr int64_t kWallBaseMs = 1'700'000'000'000;

  std::atomic<Duration::rep> now_{Duration(Seconds(1000)).count()};
};

// Two sockets connected to each other, nonblocking.
inline std::pair<ScopedFd, ScopedFd> MakeSocketPair() {
  int fds[2];
  CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
  return {ScopedFd(fds[0]), ScopedFd(fds[1])};
}

// Tells the peer that nothing more comes; it may still answer.
inline void EndOutput(int socket) { CHECK(::shutdown(socket, SHUT_WR) == 0); }

class TestLoop {
 public:
  TestLoop() : loop_(&clock_) {}

  EventLoop* get() { return &loop_; }
  EventLoop* operator->() { return &loop_; }
  // Returns the loop's clock, for other threads whose timeouts the test controls too.
  const Clock* clock() const { return &clock_; }

  // Runs turns until `done`. Returns false if nothing happens for `idle_max` of real time. Work has
  // no limit, because a busy machine can stretch it to any length. The clock does not move.
  bool RunUntil(const std::function<bool()>& done, Duration idle_max = Seconds(60)) {
    Instant last_event = PosixClock().Now();
    while (!done()) {
      if (loop_.RunTurn(Milliseconds(10))) {
        last_event = PosixClock().Now();
      } else if (PosixClock().Now() - last_event > idle_max) {
        return done();
      }
    }
    return true;
  }
  // Runs turns until nothing happens any more: all that was sent has arrived and was answered.
  void RunUntilQuiet() {
    while (loop_.RunTurn(Milliseconds(2))) {
    }
  }
  // Moves time forward and runs what is due then.
  void Skip(Duration duration) {
    clock_.Skip(duration);
    RunUntilQuiet();
  }

 private:
  SkippingClock clock_;
  EventLoop loop_;
};

}  // namespace conclave::server
