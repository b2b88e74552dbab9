// One attempt to connect to an address without blocking. The peer transport makes one per attempt,
// with its own pauses between them. On the loop's lane; destroying it abandons the attempt, and
// then `done` does not run.
#pragma once

#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/net/address.h"
#include "base/net/event_loop.h"
#include "base/posix_scoped_fd.h"
#include "base/time.h"

namespace conclave::server {

class Connector : private IoHandler {
 public:
  // Gets a nonblocking socket for Connection, or Unavailable / DeadlineExceeded with the address
  // and the system's words.
  using Done = absl::AnyInvocable<void(absl::StatusOr<ScopedFd>)>;

  // `done` runs once, from a later turn, and may destroy the connector. The other end sees the
  // address `from_ip`, if it is one of this machine and of the same kind; empty: one that the
  // kernel chooses.
  Connector(EventLoop* loop, const SocketAddress& address, Duration timeout, Done done,
            const std::string& from_ip = "");
  ~Connector() override;

 private:
  void OnReady(IoEvents events) override;
  void Complete(const absl::Status& status);
  void Forget();

  EventLoop* const loop_;
  const SocketAddress address_;
  ScopedFd fd_;
  Done done_;
  TimerId timer_ = 0;
  bool watching_ = false;
};

}  // namespace conclave::server
