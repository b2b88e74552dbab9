// Waits for the library and for signals at once, so that Ctrl-C ends what may wait for long.
// Needs the thread that made the Signals.
#pragma once

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <future>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "base/posix_scoped_fd.h"
#include "client/ctl/guard/signals.h"
#include "conclave/future.h"

namespace conclave::ctl {

// Lets any thread interrupt a poll. Copies share one descriptor.
class Wakeup {
 public:
  // Returns a descriptor that is readable from Set until Clear.
  int fd() const { return event_->get(); }
  void Set() const { eventfd_write(fd(), 1); }
  void Clear() const {
    eventfd_t count = 0;
    eventfd_read(fd(), &count);
  }

 private:
  std::shared_ptr<ScopedFd> event_ =
      std::make_shared<ScopedFd>(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
};

// An operation whose completion can be polled together with other descriptors. The destructor
// cancels it.
template <typename T>
class Pollable {
 public:
  explicit Pollable(Future<T> operation) : operation_(std::move(operation)) {
    operation_.Then([shared = shared_](Result<T> result) {
      shared->result.set_value(std::move(result));
      eventfd_write(shared->ended, 1);
    });
  }
  ~Pollable() { Cancel(); }
  Pollable(const Pollable&) = delete;
  Pollable& operator=(const Pollable&) = delete;

  // Returns a descriptor that is readable once the operation has completed.
  int fd() const { return shared_->ended; }
  void Cancel() { operation_.Cancel(); }
  // Blocks until the operation has completed, and returns its result. Call it once.
  Result<T> Take() { return result_.get(); }

 private:
  struct Shared {
    const int ended = eventfd(0, EFD_CLOEXEC);
    std::promise<Result<T>> result;
    ~Shared() { close(ended); }
  };

  Future<T> operation_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::future<Result<T>> result_ = shared_->result.get_future();
};

// The operation's result. A signal cancels the operation, and is put into `signal`; the result is
// then Cancelled, unless there was one before.
template <typename T>
Result<T> WaitOrSignal(Future<T> future, const Signals& signals, std::optional<int>& signal) {
  Pollable<T> operation(std::move(future));
  while (true) {
    pollfd events[] = {{operation.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}};
    poll(events, std::size(events), -1);
    if (events[0].revents != 0) return operation.Take();
    if (const std::optional<int> taken = signals.Take()) {
      signal = taken;
      operation.Cancel();
    }
  }
}

}  // namespace conclave::ctl
