#include "base/net/private_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>

#include "base/net/system_error.h"
#include "base/posix_scoped_fd.h"
#include "fmt/format.h"

namespace conclave::server {

absl::StatusOr<std::string> TakePrivateFile(const std::string& path, size_t size_max,
                                            Duration age_max) {
  struct stat facts {};
  if (::lstat(path.c_str(), &facts) != 0) return absl::NotFoundError(path);
  const ScopedFd fd(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  // The writer withdraws the file by removing it, so only one of the two removals succeeds.
  if (::unlink(path.c_str()) != 0) {
    return errno == ENOENT ? absl::NotFoundError(path) : SystemError("cannot remove it", errno);
  }
  const bool opened = fd.valid() && ::fstat(fd.get(), &facts) == 0;
  if (facts.st_uid != ::geteuid()) {
    return absl::PermissionDeniedError(fmt::format(
        "it belongs to user {}, but the member runs as user {}", facts.st_uid, ::geteuid()));
  }
  if (!opened || !S_ISREG(facts.st_mode)) {
    return absl::PermissionDeniedError("it is not a readable regular file");
  }
  if ((facts.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
    return absl::PermissionDeniedError("other users can write it");
  }
  if (std::time(nullptr) - facts.st_mtime > age_max / Seconds(1)) {
    return absl::PermissionDeniedError("it is too old");
  }
  std::string content(size_max, '\0');
  const ssize_t size = ::read(fd.get(), content.data(), content.size());
  if (size < 0) return SystemError("cannot read it", errno);
  content.resize(static_cast<size_t>(size));
  return content;
}

}  // namespace conclave::server
