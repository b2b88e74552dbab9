#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <mutex>
#include <random>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "base/posix_file_system.h"
#include "server/backup/agent/object_store.h"

namespace conclave::backup {
namespace {

// A network file system reports an outage with the error of a bad sector. A file counts as corrupt
// only after this many such reads in a row, during which the archive's folder was available.
constexpr int kFailedReadsMax = 10;

absl::StatusCode CodeOfErrno(int error) {
  switch (error) {
    case ENOENT:
      return absl::StatusCode::kNotFound;
    case EEXIST:
      return absl::StatusCode::kAlreadyExists;
    case ENOSPC:
    case EDQUOT:
      return absl::StatusCode::kResourceExhausted;
    case EIO:
    case EBADMSG:
    case EUCLEAN:
      return absl::StatusCode::kDataLoss;
    case EACCES:
    case EPERM:
    case EROFS:
    case EINVAL:
    case EISDIR:
    case ENOTDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENOSYS:
    case EOPNOTSUPP:
      return absl::StatusCode::kFailedPrecondition;
    default:
      return absl::StatusCode::kUnavailable;
  }
}

// Replaces the codes that callers would take for a fact about an object.
absl::Status Inconclusive(const absl::Status& status) {
  const bool is_verdict = absl::IsNotFound(status) || absl::IsDataLoss(status);
  return is_verdict ? absl::UnavailableError(status.message()) : status;
}

bool IsMountPoint(const std::filesystem::path& path) {
  if (!path.has_relative_path()) return true;
  struct statx own {};
  struct statx parent {};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_TYPE, &own) != 0) return false;
  if ((own.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) return true;  // since Linux 5.8
  return statx(AT_FDCWD, path.parent_path().c_str(), 0, STATX_TYPE, &parent) == 0 &&
         (own.stx_dev_major != parent.stx_dev_major || own.stx_dev_minor != parent.stx_dev_minor);
}

class FolderStore : public ObjectStore {
 public:
  FolderStore(std::string folder, std::string mount_point, bool create, RetryPolicy retry,
              SystemCallHook hook)
      : folder_(std::move(folder)),
        mount_point_(std::move(mount_point)),
        create_(create),
        retry_(std::move(retry)),
        hook_(std::move(hook)) {}

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    return retry_.Run(retry_.write_limit, [&] {
      return Inconclusive(WhileMounted([&] { return Store(key, bytes); }));
    });
  }

  absl::StatusOr<std::string> Get(const std::string& key) override {
    std::string bytes;
    const absl::Status result = retry_.Run(retry_.read_limit, [&] {
      const absl::Status status = WhileMounted([&] { return Read(PathOf(key), bytes); });
      const std::lock_guard lock(mutex_);
      if (!absl::IsDataLoss(status)) failed_reads_.erase(key);
      const bool may_pass = absl::IsDataLoss(status) && ++failed_reads_[key] < kFailedReadsMax;
      return may_pass ? Inconclusive(status) : status;
    });
    if (absl::IsOutOfRange(result)) return absl::DataLossError(result.message());
    if (!result.ok()) return result;
    return bytes;
  }

  absl::Status Remove(const std::string& key) override {
    return retry_.Run(retry_.write_limit, [&] {
      const absl::Status status = WhileMounted([&] { return Unlink(PathOf(key)); });
      return absl::IsNotFound(status) ? absl::OkStatus() : Inconclusive(status);
    });
  }

  absl::Status List(Visit visit) override {
    Sizes sizes;
    absl::Status status = retry_.Run(retry_.read_limit, [&] {
      sizes.clear();
      return Inconclusive(WhileMounted([&] { return Collect("", sizes); }));
    });
    if (!status.ok()) return status;
    for (const auto& [key, bytes] : sizes) visit(key, bytes);
    return absl::OkStatus();
  }

 private:
  using Sizes = std::vector<std::pair<std::string, uint64_t>>;

  std::string PathOf(const std::string& key) const { return fmt::format("{}/{}", folder_, key); }

  // Makes a system call, which returns a negative number and sets errno if it fails.
  absl::Status Call(std::string_view name, const std::string& path,
                    absl::FunctionRef<int64_t()> call) const {
    const auto run = [&call] { return call() < 0 ? errno : 0; };
    const int error = hook_ ? hook_(name, run) : run();
    if (error == 0) return absl::OkStatus();
    return absl::Status(CodeOfErrno(error), fmt::format("cannot {} {}: {}", name, path,
                                                        std::system_category().message(error)));
  }

  // An unmounted volume leaves an empty folder, which lacks every object and accepts every write.
  absl::Status CheckMounted(bool create) const {
    struct stat facts {};
    absl::Status status = Call("access", folder_, [&] { return stat(folder_.c_str(), &facts); });
    if ((status.ok() || absl::IsNotFound(status)) && !IsMountPoint(mount_point_)) {
      return absl::UnavailableError(
          fmt::format("cannot use the archive {}: {} is no longer mounted", folder_, mount_point_));
    }
    if (create && absl::IsNotFound(status)) status = MakeFolder(folder_);
    return Inconclusive(status);
  }

  absl::Status WhileMounted(absl::FunctionRef<absl::Status()> operation) const {
    if (absl::Status s = CheckMounted(create_); !s.ok()) return s;
    const absl::Status result = operation();
    const absl::Status after = CheckMounted(/*create=*/false);
    return after.ok() ? result : after;
  }

  absl::Status WithFile(const std::string& path, int flags,
                        absl::FunctionRef<absl::Status(int fd)> use) const {
    int fd = -1;
    absl::Status status =
        Call("open", path, [&] { return fd = open(path.c_str(), flags | O_CLOEXEC, 0600); });
    if (status.ok()) status = use(fd);
    if (fd >= 0) close(fd);
    return status;
  }

  absl::Status MakeFolder(const std::string& path) const {
    return Call("create", path, [&] { return mkdir(path.c_str(), 0700); });
  }

  absl::Status Unlink(const std::string& path) const {
    return Call("remove", path, [&] { return unlink(path.c_str()); });
  }

  absl::Status SyncFolderOf(const std::string& path) const {
    const std::string parent = DirectoryOf(path);
    return WithFile(parent, O_RDONLY | O_DIRECTORY,
                    [&](int fd) { return Call("sync", parent, [fd] { return fsync(fd); }); });
  }

  absl::Status MakeFoldersOf(const std::string& key) {
    for (size_t end = key.find('/'); end != std::string::npos; end = key.find('/', end + 1)) {
      const std::string path = PathOf(key.substr(0, end));
      absl::Status made = MakeFolder(path);
      if (!made.ok() && !absl::IsAlreadyExists(made)) return made;
      if (!durable_folders_.contains(path)) {
        if (absl::Status s = SyncFolderOf(path); !s.ok()) return s;
        durable_folders_.insert(path);
      } else if (made.ok()) {
        // One error makes the agent check what else is gone.
        durable_folders_.clear();
        return absl::FailedPreconditionError(
            fmt::format("{} has disappeared: the archive was emptied or replaced", path));
      }
    }
    return absl::OkStatus();
  }

  absl::Status Write(const std::string& path, std::string_view bytes) const {
    return WithFile(path, O_WRONLY | O_CREAT | O_TRUNC, [&](int fd) {
      ssize_t wrote = 0;
      for (std::string_view rest = bytes; !rest.empty(); rest.remove_prefix(wrote)) {
        const auto step = [&] { return wrote = write(fd, rest.data(), rest.size()); };
        if (absl::Status s = Call("write", path, step); !s.ok()) return s;
      }
      return Call("sync", path, [fd] { return fdatasync(fd); });
    });
  }

  absl::Status Store(const std::string& key, std::string_view bytes) {
    if (absl::Status s = MakeFoldersOf(key); !s.ok()) return s;
    const std::string path = PathOf(key);
    const std::string temporary = path + UnfinishedSuffix(writer_);
    absl::Status status = Write(temporary, bytes);
    if (status.ok()) {
      status = Call("rename", temporary, [&] { return rename(temporary.c_str(), path.c_str()); });
    }
    if (status.ok()) return SyncFolderOf(path);
    Unlink(temporary).IgnoreError();  // otherwise the agent removes it as a leftover
    return status;
  }

  absl::Status Read(const std::string& path, std::string& bytes) const {
    return WithFile(path, O_RDONLY, [&](int fd) {
      struct stat facts {};
      if (absl::Status s = Call("stat", path, [&] { return fstat(fd, &facts); }); !s.ok()) return s;
      if (std::cmp_greater(facts.st_size, kObjectBytesMax)) {
        return absl::OutOfRangeError("it is too large");
      }
      bytes.resize(facts.st_size);
      ssize_t got = 0;
      for (size_t done = 0; done < bytes.size(); done += got) {
        const auto step = [&] { return got = read(fd, bytes.data() + done, bytes.size() - done); };
        if (absl::Status s = Call("read", path, step); !s.ok()) return s;
        if (got == 0) return absl::DataLossError(fmt::format("{} is shorter than its size", path));
      }
      return absl::OkStatus();
    });
  }

  // Adds the objects below `prefix`, which is empty or ends with a slash.
  absl::Status Collect(const std::string& prefix, Sizes& sizes) const {
    const std::string path = PathOf(prefix);
    DIR* folder = nullptr;
    const absl::Cleanup close_folder = [&folder] {
      if (folder != nullptr) closedir(folder);
    };
    absl::Status status = Call("open", path, [&] {
      folder = opendir(path.c_str());
      return folder == nullptr ? -1 : 0;
    });
    while (status.ok()) {
      const dirent* entry = nullptr;
      status = Call("list", path, [&] {
        errno = 0;
        entry = readdir(folder);
        return entry == nullptr && errno != 0 ? -1 : 0;
      });
      if (!status.ok() || entry == nullptr) break;
      const std::string key = prefix + entry->d_name;
      if (entry->d_name[0] != '.' && key.starts_with(kTimelinePrefix)) status = Add(key, sizes);
    }
    return status;
  }

  absl::Status Add(const std::string& key, Sizes& sizes) const {
    const std::string path = PathOf(key);
    struct stat facts {};
    absl::Status status = Call("stat", path, [&] { return lstat(path.c_str(), &facts); });
    if (absl::IsNotFound(status)) return absl::OkStatus();  // an agent has just removed it
    if (status.ok() && S_ISLNK(facts.st_mode)) {
      status = Call("follow the link", path, [&] { return stat(path.c_str(), &facts); });
    }
    if (!status.ok()) return status;
    if (S_ISREG(facts.st_mode)) sizes.emplace_back(key, facts.st_size);
    const bool may_hold_objects = S_ISDIR(facts.st_mode) && std::ranges::count(key, '/') < 2;
    return may_hold_objects ? Collect(key + "/", sizes) : absl::OkStatus();
  }

  const std::string folder_;
  const std::string mount_point_;
  const bool create_;
  const RetryPolicy retry_;
  const SystemCallHook hook_;
  // Two agents can write the same marker at once. With a shared temporary file, one could rename
  // it before the other has filled it.
  const uint32_t writer_ = std::max(std::random_device()(), 1U);
  std::set<std::string> durable_folders_;
  std::mutex mutex_;
  std::map<std::string, int> failed_reads_;  // by key; guarded by `mutex_`
};

}  // namespace

absl::StatusOr<std::unique_ptr<ObjectStore>> OpenFolderStore(const std::string& folder, bool create,
                                                             RetryPolicy retry,
                                                             SystemCallHook hook) {
  if (create) {
    if (absl::Status s = PosixFileSystem().CreateDirectory(folder); !s.ok()) return s;
  }
  std::error_code error;
  std::filesystem::path mount_point = std::filesystem::canonical(folder, error);
  if (error || !std::filesystem::is_directory(folder, error)) {
    return absl::FailedPreconditionError(fmt::format("cannot open the archive {}: {}", folder,
                                                     error ? error.message() : "not a folder"));
  }
  while (!IsMountPoint(mount_point)) mount_point = mount_point.parent_path();
  return std::make_unique<FolderStore>(folder, mount_point.string(), create, std::move(retry),
                                       std::move(hook));
}

}  // namespace conclave::backup
