#include "base/posix_scoped_fd.h"

#include <unistd.h>

#include <cerrno>

namespace conclave {

void ScopedFd::Reset(int fd) {
  // The descriptor is gone whatever close() says; trying again could close somebody else's.
  if (fd_ >= 0) ::close(fd_);
  fd_ = fd;
}

bool ScopedFd::WriteAt(uint64_t offset, std::string_view bytes) const {
  while (!bytes.empty()) {
    const ssize_t wrote = ::pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(wrote));
    offset += static_cast<uint64_t>(wrote);
  }
  return true;
}

}  // namespace conclave
