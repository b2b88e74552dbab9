#include "base/net/byte_stream.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/net/system_error.h"

namespace conclave::server {

ByteStream::Input SocketStream::Read(char* buffer, size_t size, size_t portion) {
  const ssize_t got = ::recv(fd_.get(), buffer, std::min(size, portion), 0);
  if (got > 0) return {.bytes = static_cast<size_t>(got), .ended = false, .failure = {}};
  if (got == 0) return {.bytes = 0, .ended = true, .failure = {}};
  if (errno == EAGAIN || errno == EINTR) return {};
  return {.bytes = 0, .ended = false, .failure = SystemError("read", errno)};
}

ByteStream::Output SocketStream::Write(std::string_view bytes) {
  const ssize_t took = ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (took < 0 && errno != EAGAIN && errno != EINTR) {
    return {.taken = 0, .blocked = false, .failure = SystemError("write", errno)};
  }
  const size_t taken = took > 0 ? static_cast<size_t>(took) : 0;
  return {.taken = taken, .blocked = taken < bytes.size(), .failure = {}};
}

void SocketStream::EndOutput() { ::shutdown(fd_.get(), SHUT_WR); }

}  // namespace conclave::server
