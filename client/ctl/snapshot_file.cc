#include "client/ctl/snapshot_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kDigestBytes = 32;
constexpr std::uint64_t kSectorBytes = 512;  // the data before the digest fills whole ones
constexpr std::uint64_t kWriteBackBytes = 2 << 20;

// Returns a descriptor of standard output, and redirects standard output to standard error.
int TakeStandardOutput() {
  if (isatty(STDOUT_FILENO) == 1) {
    throw Failure(kBadArguments,
                  "cannot write a snapshot to a terminal; redirect standard output or name a file");
  }
  const int fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  if (fd >= 0) dup2(STDERR_FILENO, STDOUT_FILENO);
  return fd;
}

// Returns true if a rename to `path` would replace something other than a regular file.
bool IsSpecialFile(const std::string& path) {
  struct stat status {};
  return path.starts_with("/dev/fd/") || path.starts_with("/proc/self/fd/") ||
         (stat(path.c_str(), &status) == 0 && !S_ISREG(status.st_mode));
}

// Opens and empties the file under a lock, because two saves that share it would corrupt each
// other. Returns -1 and sets errno on failure. Throws Failure if another process has the lock.
int OpenExclusively(const std::string& path) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return fd;
  // Other errors mean that the file system has no locks.
  const bool held = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  // The other save may have renamed the file between the open and the lock.
  struct stat opened {};
  struct stat named {};
  if (held || fstat(fd, &opened) != 0 || stat(path.c_str(), &named) != 0 ||
      opened.st_ino != named.st_ino) {
    close(fd);
    throw Failure(kInterrupted, fmt::format("could not open {}: another save is writing it", path));
  }
  if (ftruncate(fd, 0) == 0) return fd;
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

// Pipes, and directories on some file systems, cannot be synced.
bool SyncIfPossible(int fd) { return fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP; }

bool SyncDirectoryOf(const std::string& path) {
  const std::filesystem::path directory = std::filesystem::path(path).parent_path() / ".";
  const int fd = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return errno == EACCES;  // a drop directory may be writable but not readable
  const bool synced = SyncIfPossible(fd);
  close(fd);
  return synced;
}

}  // namespace

SnapshotFile::SnapshotFile(std::string path)
    : path_(std::move(path)),
      output_(nullptr, gzclose),
      digest_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  EVP_DigestInit_ex(digest_.get(), EVP_sha256(), nullptr);
  Open();
  // With "T", zlib writes the bytes unchanged.
  output_.reset(gzdopen(fcntl(fd_, F_DUPFD_CLOEXEC, 0), path_.ends_with(".gz") ? "wb" : "wbT"));
}

void SnapshotFile::Open() {
  if (path_ == "-" || path_ == "/dev/stdout") {
    fd_ = TakeStandardOutput();
  } else if (IsSpecialFile(path_)) {
    fd_ = open(path_.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC);
  } else {
    part_ = path_ + ".part";
    fd_ = OpenExclusively(part_);
  }
  if (fd_ >= 0) return;
  std::string error = std::strerror(errno);
  error[0] = absl::ascii_tolower(static_cast<unsigned char>(error[0]));  // as Go writes it
  throw Failure(kInterrupted, fmt::format("could not open {0} (open {0}: {1})",
                                          part_.empty() ? path_ : part_, error));
}

SnapshotFile::~SnapshotFile() {
  if (!part_.empty()) unlink(part_.c_str());  // while the lock is still held
  close(fd_);
}

void SnapshotFile::Fail(std::string_view what) const {
  const char* const cause = std::strerror(errno);
  const std::string name = path_ == "-" ? "standard output" : part_.empty() ? path_ : part_;
  throw Failure(kInterrupted, fmt::format("could not {} {}: {}", what, name, cause));
}

void SnapshotFile::Write(std::string_view bytes) {
  if (bytes.empty()) return;
  if (gzfwrite(bytes.data(), 1, bytes.size(), output_.get()) != bytes.size()) Fail("write");
  // A member on the same disk would otherwise wait for the whole file during the final sync.
  // That sync also reports the errors of this call.
  if (size_ % kWriteBackBytes + bytes.size() >= kWriteBackBytes) {
    sync_file_range(fd_, 0, 0, SYNC_FILE_RANGE_WRITE);
  }
  size_ += bytes.size();
  tail_.append(bytes);
  const std::size_t data = tail_.size() - std::min(tail_.size(), kDigestBytes);
  EVP_DigestUpdate(digest_.get(), tail_.data(), data);
  tail_.erase(0, data);
}

void SnapshotFile::CheckDigest() {
  if (size_ % kSectorBytes != kDigestBytes) {
    throw Failure(kInterrupted, fmt::format("sha256 checksum not found [bytes: {}]", size_));
  }
  std::string computed(kDigestBytes, '\0');
  EVP_DigestFinal_ex(digest_.get(), reinterpret_cast<unsigned char*>(computed.data()), nullptr);
  if (computed != tail_) {
    throw Failure(kInterrupted, "the snapshot is corrupt: sha256 checksum mismatch",
                  "Save it again, from another member if that does not help.");
  }
}

void SnapshotFile::Finish() {
  CheckDigest();
  if (gzclose(output_.release()) != Z_OK) Fail("write");
  if (!SyncIfPossible(fd_)) Fail("sync");
  if (part_.empty()) return;
  if (std::rename(part_.c_str(), path_.c_str()) != 0) Fail("rename");
  part_.clear();
  if (!SyncDirectoryOf(path_)) Fail("sync the directory of");
}

}  // namespace conclave::ctl
