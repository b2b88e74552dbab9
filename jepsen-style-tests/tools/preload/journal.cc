#include "jepsen-style-tests/tools/preload/journal.h"

#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

#include "jepsen-style-tests/tools/preload/next.h"
#include "jepsen-style-tests/tools/preload/settings.h"

namespace conclave::preload {

namespace {

// A content file is this header, followed by chunks.
struct ContentHeader {
  int64_t synced_size = 0;
  int64_t end = 0;  // of the last complete chunk, or of the header; 0 if the file is synced
};

// The old bytes follow, unless they were all zero, as in a preallocated WAL segment.
struct ChunkHeader {
  int64_t offset = 0;
  int32_t size = 0;
  int32_t stored_size = 0;
};

constexpr int64_t kChunkBytes = 64 << 10;
constexpr int kTreeDepth = 4;

const char* journal_directory = nullptr;
std::mutex names_mutex;  // locked before a content mutex
std::array<std::mutex, 61> content_mutexes;

class ErrnoRestorer {
 public:
  ErrnoRestorer() = default;
  ErrnoRestorer(const ErrnoRestorer&) = delete;
  ~ErrnoRestorer() { errno = saved_; }

 private:
  const int saved_ = errno;
};

// Opens a file without passing through the hooks, and closes it.
class Descriptor {
 public:
  Descriptor(int at, const std::string& path, int flags)
      : fd_(NEXT(openat)(at, path.c_str(), flags | O_CLOEXEC, 0600)) {}
  Descriptor(const Descriptor&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }

  int fd() const { return fd_; }

 private:
  const int fd_;
};

bool IsJournalEnabled() { return journal_directory != nullptr && Control() != nullptr; }

void ReportUnless(bool succeeded) {
  if (!succeeded) Control()->journal_error = errno != 0 ? errno : EIO;
}

std::string JournalPath(const char* prefix, ino_t inode) {
  return std::string(journal_directory) + prefix + std::to_string(inode);
}

std::unique_lock<std::mutex> LockContent(ino_t inode) {
  return std::unique_lock(content_mutexes[inode % content_mutexes.size()]);
}

bool WriteFully(int fd, const void* bytes, int64_t size, int64_t offset) {
  return NEXT(pwrite)(fd, bytes, static_cast<size_t>(size), offset) == size;
}

// ---- The content of files. ----

// Appends the file's bytes from `begin` to `end` to its log, and advances `header.end`.
bool AppendChunks(int fd, int64_t begin, int64_t end, int log, ContentHeader& header) {
  if (begin >= end) return true;
  // The member's own descriptor may be write-only.
  const Descriptor file(AT_FDCWD, "/proc/self/fd/" + std::to_string(fd), O_RDONLY | O_NOATIME);
  if (file.fd() < 0) return false;
  std::string bytes;
  for (int64_t offset = begin; offset < end; offset += kChunkBytes) {
    const auto size = static_cast<int32_t>(std::min(kChunkBytes, end - offset));
    bytes.resize(static_cast<size_t>(size));
    if (::pread(file.fd(), bytes.data(), bytes.size(), offset) != size) return false;
    const bool is_zero = bytes.find_first_not_of('\0') == std::string::npos;
    const ChunkHeader chunk{.offset = offset, .size = size, .stored_size = is_zero ? 0 : size};
    if (!WriteFully(log, &chunk, sizeof(chunk), header.end)) return false;
    header.end += int64_t{sizeof(chunk)};
    if (!is_zero && !WriteFully(log, bytes.data(), size, header.end)) return false;
    header.end += chunk.stored_size;
  }
  return true;
}

// Needs the file's content mutex.
void RecordContent(int fd, const struct stat& file, int64_t begin, int64_t end) {
  const Descriptor log(AT_FDCWD, JournalPath("/content-", file.st_ino), O_RDWR | O_CREAT);
  ContentHeader header;
  if (log.fd() < 0 || ::pread(log.fd(), &header, sizeof(header), 0) < 0) return ReportUnless(false);
  const int64_t old_end = header.end;
  if (header.end == 0) header = {.synced_size = file.st_size, .end = sizeof(header)};
  // Bytes beyond the synced size need no record, because the rollback truncates the file.
  end = std::min<int64_t>({end, header.synced_size, file.st_size});
  ReportUnless(AppendChunks(fd, begin, end, log.fd(), header) &&
               (header.end == old_end || WriteFully(log.fd(), &header, sizeof(header), 0)));
}

// Needs the file's content mutex. Keeps the log, because creating one for each sync is slow.
void DiscardContent(ino_t inode) {
  const Descriptor log(AT_FDCWD, JournalPath("/content-", inode), O_WRONLY);
  const ContentHeader synced;
  ReportUnless(log.fd() < 0 ? errno == ENOENT : WriteFully(log.fd(), &synced, sizeof(synced), 0));
}

// Fills in the type, inode, size and link count. Does not read the timestamps, because Linux then
// updates them on the next write, and the next sync may have to write the inode too.
bool StatWithoutTimes(int fd, struct stat& file) {
  struct statx found {};
  constexpr unsigned kFields = STATX_TYPE | STATX_INO | STATX_SIZE | STATX_NLINK;
  if (::statx(fd, "", AT_EMPTY_PATH, kFields, &found) != 0) return ::fstat(fd, &file) == 0;
  file.st_mode = found.stx_mode;
  file.st_ino = found.stx_ino;
  file.st_size = static_cast<off_t>(found.stx_size);
  file.st_nlink = found.stx_nlink;
  return true;
}

// Locks the file and fills in `file`. Returns no lock if the file is not tracked.
std::unique_lock<std::mutex> LockTrackedFile(int fd, struct stat& file) {
  if (!StatWithoutTimes(fd, file) || !S_ISREG(file.st_mode) || !IsOnFaultyDisk(fd)) return {};
  std::unique_lock<std::mutex> lock = LockContent(file.st_ino);
  if (!StatWithoutTimes(fd, file) || file.st_nlink == 0) return {};
  return lock;
}

// Removes the log of a file that is about to lose its last name, because its inode will be reused.
std::unique_lock<std::mutex> BeforeUnlink(const struct stat& file) {
  if (!S_ISREG(file.st_mode) || file.st_nlink != 1) return {};
  std::unique_lock<std::mutex> lock = LockContent(file.st_ino);
  const std::string log = JournalPath("/content-", file.st_ino);
  ReportUnless(NEXT(unlink)(log.c_str()) == 0 || errno == ENOENT);
  return lock;
}

// ---- The names in directories. ----

std::string ParentOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash + 1);
}

std::string WithoutTrailingSlashes(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  return path;
}

// A name in a directory, which need not exist.
class Entry {
 public:
  Entry(int at, const char* path)
      : path_(WithoutTrailingSlashes(path)),
        name_(path_.substr(path_.rfind('/') + 1)),
        parent_(at, ParentOf(path_), O_PATH | O_DIRECTORY) {
    struct stat parent {};
    is_tracked_ = ::fstat(parent_.fd(), &parent) == 0 && IsOnFaultyDisk(parent_.fd());
    parent_inode_ = parent.st_ino;
  }

  bool is_tracked() const { return is_tracked_; }
  ino_t parent_inode() const { return parent_inode_; }

  // Returns zeros if the name does not exist.
  struct stat Stat() const {
    struct stat found {};
    if (::fstatat(parent_.fd(), name_.c_str(), &found, AT_SYMLINK_NOFOLLOW) != 0) return {};
    return found;
  }

  // Records the file with this name, or its absence, unless the name has a record already. Needs
  // the names mutex.
  void Record() const {
    const std::string records = JournalPath("/names-", parent_inode_);
    ReportUnless(NEXT(mkdir)(records.c_str(), 0700) == 0 || errno == EEXIST);
    const std::string record = records + "/" + name_;
    const int result = Stat().st_mode == 0
                           ? NEXT(mkdir)(record.c_str(), 0700)
                           : ::linkat(parent_.fd(), name_.c_str(), AT_FDCWD, record.c_str(), 0);
    ReportUnless(result == 0 || errno == EEXIST);
  }

 private:
  const std::string path_;
  const std::string name_;
  const Descriptor parent_;
  bool is_tracked_ = false;
  ino_t parent_inode_ = 0;
};

int RemoveJournalEntry(const char* path, const struct stat* found, int /*type*/, FTW* /*place*/) {
  const std::unique_lock<std::mutex> lock = BeforeUnlink(*found);
  return NEXT(remove)(path);
}

// Needs the names mutex.
void DiscardNames(ino_t directory) {
  const std::string records = JournalPath("/names-", directory);
  if (::access(records.c_str(), F_OK) != 0) return;
  // The rename discards all records at once. Applying only some could undo half of a rename.
  const std::string trash = std::string(journal_directory) + "/trash";
  ::nftw(trash.c_str(), RemoveJournalEntry, kTreeDepth, FTW_DEPTH | FTW_PHYS);  // left by a kill
  ReportUnless(NEXT(rename)(records.c_str(), trash.c_str()) == 0);
  ::nftw(trash.c_str(), RemoveJournalEntry, kTreeDepth, FTW_DEPTH | FTW_PHYS);
}

__attribute__((constructor)) void OpenJournal() {
  const char* const journal = std::getenv("PRELOADED_FAULTS_JOURNAL");
  const char* const data = std::getenv("PRELOADED_FAULTS_DIRECTORY");
  if (journal == nullptr || data == nullptr) return;
  if (::access(data, F_OK) != 0) {
    // The member was replaced, and its new files may reuse the inodes of the old ones.
    const auto remove_entry = [](const char* path, const struct stat*, int, FTW*) {
      return NEXT(remove)(path);
    };
    ::nftw(journal, remove_entry, kTreeDepth, FTW_DEPTH | FTW_PHYS);
  }
  NEXT(mkdir)(journal, 0700);
  journal_directory = ::strdup(journal);  // as in settings.cc
}

}  // namespace

JournalLock BeforeWrite(int fd, off_t offset, size_t size) {
  if (!IsJournalEnabled()) return {};
  const ErrnoRestorer restorer;
  struct stat file {};
  JournalLock lock{.names = {}, .content = LockTrackedFile(fd, file)};
  if (!lock.content.owns_lock()) return lock;
  const int flags = ::fcntl(fd, F_GETFL);
  if ((flags & O_DSYNC) != 0) {
    DiscardContent(file.st_ino);  // or an older record could undo this durable write
    return lock;
  }
  if ((flags & O_APPEND) != 0) offset = file.st_size;
  if (offset < 0) offset = ::lseek(fd, 0, SEEK_CUR);
  RecordContent(fd, file, offset, offset + static_cast<int64_t>(size));
  return lock;
}

JournalLock BeforeTruncate(int fd, off_t size) {
  if (!IsJournalEnabled() || size < 0) return {};
  const ErrnoRestorer restorer;
  struct stat file {};
  JournalLock lock{.names = {}, .content = LockTrackedFile(fd, file)};
  if (lock.content.owns_lock()) RecordContent(fd, file, size, file.st_size);
  return lock;
}

JournalLock BeforeOpen(int at, const char* path, int flags) {
  if (!IsJournalEnabled() || (flags & (O_CREAT | O_TRUNC)) == 0) return {};
  const ErrnoRestorer restorer;
  const Entry entry(at, path);
  if (!entry.is_tracked()) return {};
  JournalLock lock{.names = std::unique_lock(names_mutex), .content = {}};
  const mode_t mode = entry.Stat().st_mode;
  if (mode == 0) {
    if ((flags & O_CREAT) != 0) entry.Record();
    return lock;
  }
  if (!S_ISREG(mode) || (flags & O_TRUNC) == 0) return {};
  lock.content = BeforeTruncate(Descriptor(at, path, O_RDONLY).fd(), 0).content;
  return lock;
}

JournalLock BeforeRemove(int at, const char* path) {
  if (!IsJournalEnabled()) return {};
  const ErrnoRestorer restorer;
  const Entry entry(at, path);
  if (!entry.is_tracked()) return {};
  JournalLock lock{.names = std::unique_lock(names_mutex), .content = {}};
  const struct stat found = entry.Stat();
  if (S_ISDIR(found.st_mode)) {
    DiscardNames(found.st_ino);
  } else if (found.st_mode != 0) {
    entry.Record();
    lock.content = BeforeUnlink(entry.Stat());  // the record may have added a link
  }
  return lock;
}

JournalLock BeforeRename(int from_at, const char* from, int to_at, const char* to) {
  if (!IsJournalEnabled()) return {};
  const ErrnoRestorer restorer;
  const Entry source(from_at, from);
  const Entry target(to_at, to);
  if (!source.is_tracked() && !target.is_tracked()) return {};
  JournalLock lock{.names = std::unique_lock(names_mutex), .content = {}};
  const struct stat replaced = target.Stat();
  if (S_ISDIR(replaced.st_mode)) DiscardNames(replaced.st_ino);
  if (source.parent_inode() != target.parent_inode() || S_ISDIR(source.Stat().st_mode)) {
    if (source.is_tracked()) DiscardNames(source.parent_inode());
    if (target.is_tracked()) DiscardNames(target.parent_inode());
  } else if (!S_ISDIR(replaced.st_mode)) {
    source.Record();
    target.Record();
  }
  if (target.is_tracked()) lock.content = BeforeUnlink(target.Stat());
  return lock;
}

void AfterSync(int fd) {
  if (!IsJournalEnabled()) return;
  const ErrnoRestorer restorer;
  struct stat synced {};
  if (!StatWithoutTimes(fd, synced) || !IsOnFaultyDisk(fd)) return;
  if (S_ISDIR(synced.st_mode)) {
    const std::lock_guard<std::mutex> lock(names_mutex);
    DiscardNames(synced.st_ino);
  } else {
    const std::unique_lock<std::mutex> lock = LockContent(synced.st_ino);
    DiscardContent(synced.st_ino);
  }
}

}  // namespace conclave::preload
