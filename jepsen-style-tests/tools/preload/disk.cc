// The hooks of libconclave_faults.so for disks: what the member writes and syncs below its data
// directory is slow, finds no room, or fails, as settings.h says. All else it does is as ever.
//
// A full disk takes what fits into the blocks that a file has already, and as much as files were
// removed or cut since, as a real one does.
//
// The hooks also feed the undo journal for power loss (journal.h).
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <ctime>

#include "jepsen-style-tests/tools/preload/journal.h"
#include "jepsen-style-tests/tools/preload/next.h"
#include "jepsen-style-tests/tools/preload/settings.h"

namespace conclave::preload {

namespace {

constexpr int64_t kBlockBytes = 512;  // of st_blocks
constexpr int64_t kPageBytes = 4096;
// How often a slow sync looks whether the disk has recovered.
constexpr int64_t kLookEveryNs = 5'000'000;

bool IsPathOnFaultyDisk(const char* path) {
  char real[PATH_MAX];
  return ::realpath(path, real) != nullptr && IsBelowFaultyDirectory(real);
}

int64_t AllocatedBytes(const struct stat& file) { return file.st_blocks * kBlockBytes; }

// Whether the file may grow to `end`; then that room is taken.
bool TakeRoom(int fd, int64_t end) {
  struct stat file;
  if (::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode)) return true;
  const int64_t lacks = end - AllocatedBytes(file);
  if (lacks <= 0) return true;
  const int64_t pages = (lacks + kPageBytes - 1) / kPageBytes * kPageBytes;
  if (Control()->free_bytes.fetch_sub(pages) >= pages) return true;
  Control()->free_bytes.fetch_add(pages);
  CountHit(Fault::kFullDisk);
  return false;
}

void GiveRoom(int64_t bytes) {
  if (bytes > 0) Control()->free_bytes.fetch_add(bytes);
}

template <typename Disk>
void ShowRoom(const char* path, Disk* disk) {
  if (CurrentSettings().disk_is_full == 0 || !IsPathOnFaultyDisk(path)) return;
  const int64_t free_bytes = std::max<int64_t>(Control()->free_bytes, 0);
  disk->f_bavail = disk->f_bfree = static_cast<uint64_t>(free_bytes) / disk->f_frsize;
}

// Sleeps in the kernel's time, whatever the member's clocks say, and only as long as the disk is
// slow.
void WaitForSlowDisk() {
  int64_t slept = 0;
  while (slept < CurrentSettings().sync_takes_ns) {
    CountHit(Fault::kSlowDisk);
    const int64_t part = std::min(kLookEveryNs, CurrentSettings().sync_takes_ns - slept);
    const timespec time{.tv_sec = 0, .tv_nsec = std::max<int64_t>(part, 1)};
    ::syscall(SYS_nanosleep, &time, nullptr);
    slept += time.tv_nsec;
  }
}

bool IsDiskFaulty(const Settings& settings) {
  return settings.disk_fails != 0 || settings.disk_is_full != 0 || settings.sync_takes_ns != 0;
}

template <typename Call>
ssize_t Write(int fd, off_t offset, size_t size, Call next) {
  const auto call = [&] {
    const JournalLock lock = BeforeWrite(fd, offset, size);
    return next();
  };
  const Settings settings = CurrentSettings();
  if (!IsDiskFaulty(settings)) return call();
  const int error = errno;
  if (!IsOnFaultyDisk(fd)) {
    errno = error;
    return call();
  }
  if (settings.disk_fails != 0) {
    CountHit(Fault::kFailDisk);
    errno = EIO;
    return -1;
  }
  if (settings.disk_is_full != 0) {
    const int64_t begin = offset >= 0 ? offset : std::max<off_t>(::lseek(fd, 0, SEEK_CUR), 0);
    if (!TakeRoom(fd, begin + static_cast<int64_t>(size))) {
      errno = ENOSPC;
      return -1;
    }
  }
  // Others only reach the kernel's memory.
  if ((::fcntl(fd, F_GETFL) & (O_DSYNC | O_DIRECT)) != 0) WaitForSlowDisk();
  errno = error;
  return call();
}

template <typename Call>
int Sync(int fd, Call call) {
  const Settings settings = CurrentSettings();
  if (!IsDiskFaulty(settings) || !IsOnFaultyDisk(fd)) return call();
  WaitForSlowDisk();
  if (CurrentSettings().disk_fails == 0) return call();
  CountHit(Fault::kFailDisk);
  errno = EIO;
  return -1;
}

// As Sync, for the calls that make a file durable. sync_file_range does not.
template <typename Call>
int DurableSync(int fd, Call call) {
  const int result = Sync(fd, call);
  if (result == 0) AfterSync(fd);
  return result;
}

template <typename Call>
int Truncate(int fd, off_t size, Call call) {
  struct stat before {};
  const bool counts = CurrentSettings().disk_is_full != 0 && ::fstat(fd, &before) == 0 &&
                      before.st_nlink != 0 && IsOnFaultyDisk(fd);
  const JournalLock lock = BeforeTruncate(fd, size);
  const int result = call();
  if (counts && result == 0) GiveRoom(std::min(before.st_size, AllocatedBytes(before)) - size);
  return result;
}

size_t SizeOf(const iovec* parts, int count) {
  size_t size = 0;
  for (int i = 0; i < count; ++i) size += parts[i].iov_len;
  return size;
}

}  // namespace

extern "C" {

ssize_t write(int fd, const void* bytes, size_t size) {
  return Write(fd, -1, size, [&] { return NEXT(write)(fd, bytes, size); });
}

ssize_t pwrite(int fd, const void* bytes, size_t size, off_t offset) {
  return Write(fd, offset, size, [&] { return NEXT(pwrite)(fd, bytes, size, offset); });
}

ssize_t pwrite64(int fd, const void* bytes, size_t size, off64_t offset) {
  return Write(fd, offset, size, [&] { return NEXT(pwrite64)(fd, bytes, size, offset); });
}

ssize_t writev(int fd, const iovec* parts, int count) {
  return Write(fd, -1, SizeOf(parts, count), [&] { return NEXT(writev)(fd, parts, count); });
}

int fsync(int fd) {
  return DurableSync(fd, [&] { return NEXT(fsync)(fd); });
}

int fdatasync(int fd) {
  return DurableSync(fd, [&] { return NEXT(fdatasync)(fd); });
}

int sync_file_range(int fd, off64_t offset, off64_t size, unsigned flags) {
  return Sync(fd, [&] { return NEXT(sync_file_range)(fd, offset, size, flags); });
}

int ftruncate(int fd, off_t size) {
  return Truncate(fd, size, [&] { return NEXT(ftruncate)(fd, size); });
}

int ftruncate64(int fd, off64_t size) {
  return Truncate(fd, size, [&] { return NEXT(ftruncate64)(fd, size); });
}

int unlink(const char* path) {
  struct stat before {};
  const bool counts = CurrentSettings().disk_is_full != 0 && ::lstat(path, &before) == 0 &&
                      before.st_nlink == 1 && IsPathOnFaultyDisk(path);
  const JournalLock lock = BeforeRemove(AT_FDCWD, path);
  const int result = NEXT(unlink)(path);
  if (counts && result == 0) GiveRoom(AllocatedBytes(before));
  return result;
}

int statvfs(const char* path, struct statvfs* disk) {
  const int result = NEXT(statvfs)(path, disk);
  if (result == 0) ShowRoom(path, disk);
  return result;
}

int statvfs64(const char* path, struct statvfs64* disk) {
  const int result = NEXT(statvfs64)(path, disk);
  if (result == 0) ShowRoom(path, disk);
  return result;
}

}  // extern "C"

}  // namespace conclave::preload
