#include "client/ctl/render/target_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "absl/cleanup/cleanup.h"

namespace conclave::ctl {
namespace {

using Path = std::filesystem::path;

constexpr int kLinksMax = 40;
constexpr mode_t kModeBits = 07777;

// Returns the absolute path that the links lead to. The file need not exist.
absl::StatusOr<Path> ResolveTarget(const std::string& given) {
  std::error_code error;
  Path path = std::filesystem::absolute(given, error);
  for (int links = 0; links < kLinksMax; ++links) {
    const std::filesystem::file_status status = std::filesystem::symlink_status(path, error);
    if (!exists(status) || is_regular_file(status)) return path;
    if (!is_symlink(status)) break;
    path = path.parent_path() / std::filesystem::read_symlink(path, error);
  }
  return absl::FailedPreconditionError("cannot replace " + given + ": it is not a regular file");
}

// The dot hides it from patterns such as *.conf. The extension stays, for checks that depend on it.
std::string SiblingOf(const Path& target, const std::string& prefix) {
  return target.parent_path() / (prefix + target.filename().string());
}

bool HasContent(const Path& path, const struct stat& about, const std::string& content) {
  if (static_cast<std::size_t>(about.st_size) != content.size()) return false;
  std::ifstream file(path, std::ios::binary);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  return bytes.str() == content;
}

bool SyncFolderOf(const Path& path) {
  const Descriptor folder(open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder.ok() && fsync(folder.get()) == 0;
}

// `old` is null if the target does not exist.
absl::Status WriteCandidate(const std::string& path, const std::string& content,
                            const struct stat* old, std::optional<mode_t> mode) {
  if (!mode && old != nullptr) mode = old->st_mode & kModeBits;
  unlink(path.c_str());  // a killed process may have left it
  const Descriptor file(
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode ? 0600 : 0666));
  if (!file.ok()) return absl::ErrnoToStatus(errno, "cannot create " + path);
  if (old != nullptr && fchown(file.get(), old->st_uid, old->st_gid) != 0) {
    return absl::ErrnoToStatus(errno, "cannot give the owner and group of the old file to " + path);
  }
  if (!file.Write(content) || (mode && fchmod(file.get(), *mode) != 0) || fsync(file.get()) != 0) {
    return absl::ErrnoToStatus(errno, "cannot write " + path);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<TargetFile>> TargetFile::Open(Options options) {
  const absl::StatusOr<Path> target = ResolveTarget(options.path);
  if (!target.ok()) return target.status();
  std::string path = SiblingOf(*target, ".conclave-state.") + "~";
  while (true) {
    Descriptor state(open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!state.ok()) {
      return absl::ErrnoToStatus(errno, "cannot create a file next to " + target->string());
    }
    if (flock(state.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      return absl::FailedPreconditionError("another process renders " + options.path);
    }
    struct stat about {};
    if (fstat(state.get(), &about) != 0) return absl::ErrnoToStatus(errno, "cannot read " + path);
    if (about.st_nlink == 0) continue;  // its last owner removed it before the lock was free
    return std::unique_ptr<TargetFile>(
        new TargetFile(std::move(options), std::move(path), std::move(state), about.st_size != 0));
  }
}

TargetFile::TargetFile(Options options, std::string state_path, Descriptor state,
                       bool reload_pending)
    : options_(std::move(options)),
      state_path_(std::move(state_path)),
      state_(std::move(state)),
      reload_pending_(reload_pending) {}

TargetFile::~TargetFile() {
  if (!reload_pending_) unlink(state_path_.c_str());
}

absl::Status TargetFile::SetReloadPending(bool pending) {
  const bool written =
      pending ? state_.Write("# reload pending\n") : ftruncate(state_.get(), 0) == 0;
  if (!written || fsync(state_.get()) != 0 || !SyncFolderOf(state_path_)) {
    return absl::ErrnoToStatus(errno, "cannot write " + state_path_);
  }
  reload_pending_ = pending;
  return absl::OkStatus();
}

absl::StatusOr<bool> TargetFile::Replace(const std::string& content, const Check& check) {
  const absl::StatusOr<Path> target = ResolveTarget(options_.path);
  if (!target.ok()) return target.status();
  struct stat old {};
  const bool exists = stat(target->c_str(), &old) == 0;
  if (exists && HasContent(*target, old, content)) {
    const bool other_mode = options_.mode && *options_.mode != (old.st_mode & kModeBits);
    if (other_mode && chmod(target->c_str(), *options_.mode) != 0) {
      return absl::ErrnoToStatus(errno, "cannot change the mode of " + target->string());
    }
    return false;
  }
  const std::string candidate = SiblingOf(*target, ".conclave-new.");
  const absl::Cleanup remove = [&candidate] { unlink(candidate.c_str()); };
  absl::Status status = WriteCandidate(candidate, content, exists ? &old : nullptr, options_.mode);
  if (status.ok()) status = check(candidate);
  // This comes before the rename, so that a crash between the two cannot lose the reload.
  if (status.ok() && options_.needs_reload) status = SetReloadPending(true);
  if (!status.ok()) return status;
  if (rename(candidate.c_str(), target->c_str()) != 0) {
    return absl::ErrnoToStatus(errno, "cannot replace " + target->string());
  }
  if (!SyncFolderOf(*target)) {
    const absl::Status error = absl::ErrnoToStatus(errno, "cannot sync its folder");
    options_.warn("a power failure may undo the change of " + target->string() + ": " +
                  std::string(error.message()));
  }
  return true;
}

}  // namespace conclave::ctl
