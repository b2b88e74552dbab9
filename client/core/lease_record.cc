#include "client/core/lease_record.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace conclave::core {
namespace {

// On overlayfs and FUSE, a mapping may count for another inode. On a network file system, two
// mounts may not see each other's writers.
bool CountsWriters(const std::string& path) {
  struct statfs system {};
  if (statfs(path.c_str(), &system) != 0) return false;
  const auto type = static_cast<uint32_t>(system.f_type);
  return type == TMPFS_MAGIC || type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC ||
         type == BTRFS_SUPER_MAGIC;
}

absl::StatusOr<std::string> PrepareFolder(const std::string& path, bool must_be_private) {
  const std::string failure = "cannot keep lease records in " + path;
  struct stat folder {};
  if ((mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) || eaccess(path.c_str(), W_OK) != 0 ||
      lstat(path.c_str(), &folder) != 0) {
    return absl::ErrnoToStatus(errno, failure);
  }
  if (must_be_private && (folder.st_uid != geteuid() || (folder.st_mode & 077) != 0)) {
    return absl::PermissionDeniedError(failure + ": another user has access to it");
  }
  if (!CountsWriters(path + "/")) {
    return absl::FailedPreconditionError(failure +
                                         ": it is no folder on tmpfs, ext4, XFS or Btrfs");
  }
  std::error_code ignored;
  return std::filesystem::absolute(path, ignored).string();
}

// Fails with EAGAIN while the file has a writer.
bool TakeReadLease(int file) {
  // A new writer would otherwise terminate this process with SIGIO.
  return fcntl(file, F_SETSIG, SIGURG) == 0 && fcntl(file, F_SETLEASE, F_RDLCK) == 0;
}

// Returns a string that no other file on any running kernel has, or an empty one.
std::string IdentityOf(int file) {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat status {};
  if (boot.empty() || fstat(file, &status) != 0) return "";
  return absl::StrCat(boot, "-", status.st_dev, "-", status.st_ino);
}

}  // namespace

std::string ConfiguredRecordFolder() {
  const char* const folder = secure_getenv("CONCLAVE_FAILOVER_DIR");
  return folder == nullptr ? "" : folder;
}

absl::StatusOr<std::string> RecordFolder() {
  const std::string configured = ConfiguredRecordFolder();
  if (!configured.empty()) return PrepareFolder(configured, false);
  // The containers of a pod share /dev/shm, which also outlasts their restarts.
  const std::string name = absl::StrCat("/conclave-failover-", geteuid());
  absl::StatusOr<std::string> folder = PrepareFolder("/dev/shm" + name, true);
  return folder.ok() ? folder : PrepareFolder("/tmp" + name, true);
}

std::string RecordPrefixOf(std::vector<std::string> endpoints) {
  std::sort(endpoints.begin(), endpoints.end());
  const size_t hash = std::hash<std::string>()(absl::StrJoin(endpoints, ","));
  return absl::StrCat(std::string(kRecordPrefix), absl::Hex(hash), ".");
}

absl::StatusOr<LeaseRecord> CreateLeaseRecord(const std::string& prefix,
                                              std::chrono::milliseconds delay) {
  const absl::StatusOr<std::string> folder = RecordFolder();
  if (!folder.ok()) return folder.status();
  const std::string failure = "cannot create a lease record in " + *folder;
  if (rlimit size{}; getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur == 0) {
    return absl::ErrnoToStatus(EFBIG, failure);  // a write would raise SIGXFSZ
  }
  std::string draft = *folder + "/XXXXXX";
  LeaseRecord record;
  record.file.Reset(mkostemp(draft.data(), O_CLOEXEC));
  if (!record.file.valid()) return absl::ErrnoToStatus(errno, failure);
  void* const mapping = mmap(nullptr, 1, PROT_NONE, MAP_SHARED, record.file.get(), 0);
  if (mapping != MAP_FAILED) record.mapping.reset(mapping, [](void* start) { munmap(start, 1); });
  const std::string identity = IdentityOf(record.file.get());
  // The random part keeps the name unique when an inode number is reused.
  record.path = absl::StrCat(*folder, "/", prefix, identity, ".", delay.count(), ".",
                             draft.substr(folder->size() + 1));
  if (record.mapping != nullptr && !identity.empty() &&
      record.file.WriteAt(0, std::string(sizeof(watcher_link::Slot), '\0')) &&
      std::rename(draft.c_str(), record.path.c_str()) == 0) {
    return record;
  }
  absl::Status failed = absl::ErrnoToStatus(errno, failure);
  unlink(draft.c_str());
  return failed;
}

absl::StatusOr<std::optional<AbandonedRecord>> ReadIfAbandoned(const std::string& path) {
  const std::string failure = "cannot use the lease record " + path;
  const ScopedFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat status {};
  if (lstat(path.c_str(), &status) != 0) return std::nullopt;
  if (status.st_uid != geteuid()) {
    return absl::PermissionDeniedError(failure + ": it belongs to another user");
  }
  if (!file.valid() || !TakeReadLease(file.get())) {
    if (errno == EAGAIN) return std::nullopt;
    return absl::ErrnoToStatus(errno, failure);
  }
  const std::vector<std::string> name = absl::StrSplit(path.substr(path.rfind('/')), '.');
  uint32_t delay_ms = 0;
  if (name.size() != 5 || name[2] != IdentityOf(file.get()) ||
      !absl::SimpleAtoi(name[3], &delay_ms)) {
    return absl::DataLossError(failure + ": it is a copy, or from another machine or boot");
  }
  return AbandonedRecord{ReadSlots(file.get()), std::chrono::milliseconds(delay_ms)};
}

bool HasWriter(int file) { return !TakeReadLease(file) && errno == EAGAIN; }

void ClearSlots(const LeaseRecord& record) {
  struct stat status {};
  // Overwriting existing bytes needs no space, but a stale lease must not stay in any case.
  if (fstat(record.file.get(), &status) != 0 ||
      !record.file.WriteAt(0, std::string(static_cast<size_t>(status.st_size), '\0'))) {
    unlink(record.path.c_str());
  }
}

std::vector<watcher_link::Slot> ReadSlots(int file) {
  std::vector<watcher_link::Slot> leases;
  watcher_link::Slot slot;
  for (off_t at = 0; pread(file, &slot, sizeof slot, at) == sizeof slot; at += sizeof slot) {
    if (slot.lease != 0) leases.push_back(slot);
  }
  return leases;
}

}  // namespace conclave::core
