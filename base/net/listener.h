// A listening socket: hands every accepted connection, already nonblocking, to its owner. On the
// loop's lane. A burst of connections is accepted in bounded batches between other work; while
// there is no room for another one, by its owner's rules or the system's, they wait in the kernel's
// queue. Destroying it stops listening and removes a Unix socket's path.
#pragma once

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/net/address.h"
#include "base/net/event_loop.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {

// What an owner may have a say in. Neither may destroy the listener.
struct AcceptRules {
  // Asked before each connection is accepted.
  absl::AnyInvocable<bool()> has_room = [] { return true; };
  // The system has no descriptor or memory for another one; told each time that this is found.
  absl::AnyInvocable<void(const absl::Status& why)> exhausted = [](const absl::Status&) {};
  // Another process may listen at the same address if it says so as well; the kernel deals out what
  // comes.
  bool reuse_port = false;
};

class Listener : private IoHandler {
 public:
  // May hand the socket to another lane. Must not destroy the listener.
  using Accepted = absl::AnyInvocable<void(ScopedFd fd)>;

  // Unavailable with the address and the system's words ("address already in use"). Port 0 lets the
  // kernel choose. A socket left at a Unix path by an earlier process is replaced.
  static absl::StatusOr<std::unique_ptr<Listener>> Listen(EventLoop* loop,
                                                          const SocketAddress& address,
                                                          Accepted accepted,
                                                          AcceptRules rules = {});
  ~Listener() override;

  // As bound: with the port the kernel chose.
  const SocketAddress& address() const { return address_; }

 private:
  Listener(EventLoop* loop, ScopedFd fd, SocketAddress address, Accepted accepted,
           AcceptRules rules);
  void OnReady(IoEvents events) override;
  void Pause();

  EventLoop* const loop_;
  ScopedFd fd_;
  const SocketAddress address_;
  Accepted accepted_;
  AcceptRules rules_;
  TimerId resume_timer_ = 0;
};

}  // namespace conclave::server
