// A nonblocking TCP socket of the relay, which may carry TLS, and the ways to break its
// connection. On the relay's lane.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include "base/posix_scoped_fd.h"

struct ssl_st;

namespace conclave::links {

// The next close of the socket tells the other end that the connection broke.
void ResetOnClose(int socket);

// Makes the kernel drop every packet for this socket without an acknowledgement. The other end
// notices nothing for as long as the socket stays open.
void DropAllPackets(int socket);

struct SslDeleter {
  void operator()(ssl_st* ssl) const;
};

struct Socket {
  // These work like recv and send. After EAGAIN, Send must get the same bytes again, or more.
  ssize_t Receive(char* buffer, size_t size) const;
  ssize_t Send(std::string_view bytes) const;
  // Tells the other end that no more bytes follow.
  void EndOutput() const;

  ScopedFd fd;
  std::unique_ptr<ssl_st, SslDeleter> tls = nullptr;  // the process must ignore SIGPIPE for this
};

}  // namespace conclave::links
