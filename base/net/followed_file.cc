#include "base/net/followed_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/net/system_error.h"

namespace conclave::server {
namespace {

// Of a pipe that is full: whether there is room in it before long.
bool WaitForReader(int fd) {
  constexpr int kMilliseconds = 1000;
  pollfd wanted = {.fd = fd, .events = POLLOUT, .revents = 0};
  return ::poll(&wanted, 1, kMilliseconds) > 0;
}

}  // namespace

absl::StatusOr<size_t> WriteLines(int fd, const std::string& name, std::string_view lines) {
  for (;;) {
    const ssize_t written = ::write(fd, lines.data(), lines.size());
    if (written > 0) return static_cast<size_t>(written);
    const int error = written == 0 ? ENOSPC : errno;
    if (error == EINTR) continue;
    if (error != EAGAIN || !WaitForReader(fd)) return SystemError(name, error);
  }
}

absl::StatusOr<std::unique_ptr<FollowedFile>> FollowedFile::Open(std::string path, mode_t mode) {
  std::unique_ptr<FollowedFile> file(new FollowedFile(std::move(path), mode));
  if (absl::Status status = file->OpenPath(); !status.ok()) return status;
  return file;
}

absl::Status FollowedFile::OpenPath() {
  // Not to wait for a reader if it is a pipe; files do not mind.
  const int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK;
  ScopedFd file(::open(path_.c_str(), flags, mode_));
  struct stat stat = {};
  if (!file.valid() || ::fstat(file.get(), &stat) != 0) return SystemError(path_, errno);
  file_ = std::move(file);
  device_ = stat.st_dev;
  inode_ = stat.st_ino;
  size_ = static_cast<uint64_t>(stat.st_size);
  constexpr mode_t kPermissions = 0777;
  mode_ = stat.st_mode & kPermissions;
  return absl::OkStatus();
}

absl::StatusOr<size_t> FollowedFile::Write(std::string_view lines) {
  if (!within_line_ && WasMoved()) {
    if (absl::Status status = OpenPath(); !status.ok()) return status;
  }
  const absl::StatusOr<size_t> written = WriteLines(file_.get(), path_, lines);
  if (written.ok()) {
    size_ += *written;
    within_line_ = lines[*written - 1] != '\n';
  }
  return written;
}

bool FollowedFile::WasMoved() const {
  struct stat stat = {};
  return ::stat(path_.c_str(), &stat) != 0 || stat.st_dev != device_ || stat.st_ino != inode_;
}

}  // namespace conclave::server
