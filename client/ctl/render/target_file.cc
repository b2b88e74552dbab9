#include "client/ctl/render/target_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>

#include <array>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <string_view>
#include <utility>

namespace conclave::ctl {
namespace {

using Path = std::filesystem::path;

constexpr int kLinksMax = 40;
constexpr mode_t kModeBits = 07777;
constexpr mode_t kSecretFileMode = 0640;
constexpr char kBackupPrefix[] = ".conclave-old.";
constexpr char kAbsentPrefix[] = ".conclave-absent.";
constexpr std::string_view kReloadPendingText = "# reload pending\n";
constexpr std::string_view kReplacingText = "# replacing\n";

// Returns the absolute path that the links lead to. The file need not exist.
absl::StatusOr<Path> ResolveTarget(const std::string& given) {
  std::error_code error;
  Path path = std::filesystem::absolute(given, error);
  for (int links = 0; links < kLinksMax && path.has_filename(); ++links) {
    const std::filesystem::file_status status = std::filesystem::symlink_status(path, error);
    if (!exists(status) || is_regular_file(status)) return path;
    if (!is_symlink(status)) break;
    path = path.parent_path() / std::filesystem::read_symlink(path, error);
  }
  return absl::FailedPreconditionError("cannot replace " + given + ": it is not a regular file");
}

bool SyncFolderOf(const Path& path) {
  const ScopedFd folder(open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder.valid() && fsync(folder.get()) == 0;
}

}  // namespace

absl::StatusOr<std::optional<std::string>> ReadTargetFile(const std::string& path) {
  const absl::StatusOr<Path> target = ResolveTarget(path);
  if (!target.ok()) return target.status();
  const std::ifstream file(*target, std::ios::binary);
  if (!file && errno == ENOENT) return std::optional<std::string>();
  if (!file) return absl::ErrnoToStatus(errno, "cannot read " + path);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  return std::optional(bytes.str());
}

absl::StatusOr<std::unique_ptr<TargetFile>> TargetFile::Open(Options options) {
  absl::StatusOr<Path> target = ResolveTarget(options.path);
  if (!target.ok()) return target.status();
  std::unique_ptr<TargetFile> file(new TargetFile(std::move(options)));
  file->target_ = *std::move(target);
  if (absl::Status locked = file->Lock(); !locked.ok()) return locked;
  std::array<char, 32> text{};
  const ssize_t size = pread(file->state_file_.get(), text.data(), text.size() - 1, 0);
  if (size != 0) {
    const bool replacing = std::string_view(text.data()).starts_with(kReplacingText);
    file->state_ = replacing ? State::kReplacing : State::kReloadPending;
  }
  return file;
}

TargetFile::~TargetFile() {
  if (state_ == State::kSettled && HoldsLock()) unlink(state_path_.c_str());
}

// The dot hides it from patterns such as *.conf. A candidate keeps the extension, for checks that
// depend on it.
std::string TargetFile::Sibling(const std::string& prefix, const std::string& suffix) const {
  return target_.parent_path() / (prefix + target_.filename().string() + suffix);
}

bool TargetFile::HoldsLock() const {
  struct stat held {};
  struct stat named {};
  return fstat(state_file_.get(), &held) == 0 && lstat(state_path_.c_str(), &named) == 0 &&
         held.st_dev == named.st_dev && held.st_ino == named.st_ino;
}

absl::Status TargetFile::Lock() {
  const Path folder = target_.parent_path();
  std::error_code error;
  if (std::filesystem::create_directories(folder, error)) {
    options_.notify("created the folder " + folder.string());
  }
  if (error) return absl::ErrnoToStatus(error.value(), "cannot create " + folder.string());
  state_path_ = Sibling(".conclave-state.");
  while (true) {
    ScopedFd state(open(state_path_.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!state.valid()) {
      return absl::ErrnoToStatus(errno, "cannot create a file next to " + target_.string());
    }
    if (flock(state.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      return absl::FailedPreconditionError("another process renders " + options_.path);
    }
    struct stat about {};
    if (fstat(state.get(), &about) != 0) {
      return absl::ErrnoToStatus(errno, "cannot read " + state_path_);
    }
    if (about.st_nlink == 0) continue;  // its last owner removed it before the lock was free
    state_file_ = std::move(state);
    return absl::OkStatus();
  }
}

absl::Status TargetFile::SetState(State state) {
  const std::string_view text = state == State::kSettled     ? ""
                                : state == State::kReplacing ? kReplacingText
                                                             : kReloadPendingText;
  if (!state_file_.WriteAt(0, text) ||
      ftruncate(state_file_.get(), static_cast<off_t>(text.size())) != 0 ||
      fsync(state_file_.get()) != 0 || !SyncFolderOf(state_path_)) {
    return absl::ErrnoToStatus(errno, "cannot write " + state_path_);
  }
  state_ = state;
  return absl::OkStatus();
}

bool TargetFile::IsMissing() {
  struct stat about {};
  if (stat(options_.path.c_str(), &about) != 0) return errno == ENOENT;
  old_ = about;
  return false;
}

absl::StatusOr<bool> TargetFile::Differs(const FileContent& content) {
  absl::StatusOr<Path> target = ResolveTarget(options_.path);
  if (!target.ok()) return target.status();
  target_ = *std::move(target);
  if (!HoldsLock()) {
    state_file_.Reset();
    absl::Status locked = Lock();
    if (locked.ok() && state_ != State::kSettled) locked = SetState(state_);
    if (!locked.ok()) return locked;
  }
  if (IsMissing() || !old_) return true;
  if (content.has_secret && !options_.attributes.mode && (old_->st_mode & S_IROTH) != 0) {
    options_.notify(fmt::format(
        "Warning: {} holds a secret, and keeps its mode, with which every user can read it; "
        "pass --mode 0640",
        options_.path));
  }
  if (static_cast<std::size_t>(old_->st_size) != content.bytes.size()) return true;
  const absl::StatusOr<std::optional<std::string>> present = ReadTargetFile(target_);
  return !present.ok() || *present != content.bytes;
}

absl::Status TargetFile::UpdateAttributes() {
  const FileAttributes& wanted = options_.attributes;
  const uid_t user = wanted.user.value_or(old_->st_uid);
  const gid_t group = wanted.group.value_or(old_->st_gid);
  if ((user != old_->st_uid || group != old_->st_gid) && chown(target_.c_str(), user, group) != 0) {
    return absl::ErrnoToStatus(errno, "cannot change the owner of " + target_.string());
  }
  const bool other_mode = wanted.mode && *wanted.mode != (old_->st_mode & kModeBits);
  if (other_mode && chmod(target_.c_str(), *wanted.mode) != 0) {
    return absl::ErrnoToStatus(errno, "cannot change the mode of " + target_.string());
  }
  return absl::OkStatus();
}

absl::Status TargetFile::SetOwner(const ScopedFd& file) const {
  constexpr auto kSameUser = static_cast<uid_t>(-1);
  const FileAttributes& wanted = options_.attributes;
  if (!old_ && !wanted.user && !wanted.group) return absl::OkStatus();
  const uid_t user = wanted.user.value_or(old_ ? old_->st_uid : kSameUser);
  const gid_t group = wanted.group.value_or(old_ ? old_->st_gid : static_cast<gid_t>(-1));
  if (fchown(file.get(), user, group) == 0) return absl::OkStatus();
  const int error = errno;
  // Only root can give a file away. Root needs no ownership to read it, but another owner may.
  const bool shared_by_root = !wanted.user && user == 0 && (old_->st_mode & S_IWGRP) != 0;
  if (shared_by_root && fchown(file.get(), kSameUser, group) == 0) {
    options_.notify(fmt::format(
        "Warning: {} keeps its group and mode, but its owner changes from root to this user",
        options_.path));
    return absl::OkStatus();
  }
  return absl::ErrnoToStatus(
      error, wanted.user || wanted.group
                 ? "cannot give the owner and group of --owner to " + options_.path
                 : fmt::format("cannot keep the owner and group of {} (--owner chooses others)",
                               options_.path));
}

absl::Status TargetFile::WriteNew(const std::string& path, const FileContent& content) const {
  std::optional<mode_t> mode = options_.attributes.mode;
  if (!mode && old_) mode = old_->st_mode & kModeBits;
  const mode_t first_mode = mode ? 0600 : content.has_secret ? kSecretFileMode : 0666;
  unlink(path.c_str());  // a killed process may have left it
  const ScopedFd file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, first_mode));
  if (!file.valid()) return absl::ErrnoToStatus(errno, "cannot create " + path);
  if (absl::Status owned = SetOwner(file); !owned.ok()) return owned;
  struct stat about {};
  if (!file.WriteAt(0, content.bytes) || (mode && fchmod(file.get(), *mode) != 0) ||
      fsync(file.get()) != 0 || fstat(file.get(), &about) != 0) {
    return absl::ErrnoToStatus(errno, "cannot write " + path);
  }
  if (!mode && content.has_secret) {
    options_.notify(
        fmt::format("{} holds a secret, so it gets the mode {:04o} and is not world-readable; "
                    "--mode and --owner choose who can read it",
                    options_.path, about.st_mode & kModeBits));
  }
  return absl::OkStatus();
}

absl::Status TargetFile::WriteCandidate(const FileContent& content) {
  return WriteNew(candidate(), content);
}

void TargetFile::SyncOrWarn() const {
  if (SyncFolderOf(target_)) return;
  const absl::Status error = absl::ErrnoToStatus(errno, "cannot sync its folder");
  options_.notify(fmt::format("Warning: a power failure may undo the change of {}: {}",
                              target_.string(), std::string(error.message())));
}

absl::Status TargetFile::Commit() {
  if (rename(candidate().c_str(), target_.c_str()) != 0) {
    if (errno == EBUSY) {
      return absl::FailedPreconditionError(fmt::format(
          "cannot replace {}: it is a mount point; mount its folder instead of the file",
          target_.string()));
    }
    return absl::ErrnoToStatus(errno, "cannot replace " + target_.string());
  }
  SyncOrWarn();
  return absl::OkStatus();
}

absl::Status TargetFile::BackUp() {
  const std::string backup = Sibling(kBackupPrefix);
  if (link(target_.c_str(), backup.c_str()) == 0) return absl::OkStatus();
  // The file is missing, belongs to another user, or is on a file system without hard links.
  absl::StatusOr<std::optional<std::string>> present = ReadTargetFile(target_);
  if (!present.ok()) return present.status();
  if (present->has_value()) return WriteNew(backup, {.bytes = **std::move(present)});
  const std::string absent = Sibling(kAbsentPrefix);
  const ScopedFd marker(open(absent.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  return marker.valid() ? absl::OkStatus() : absl::ErrnoToStatus(errno, "cannot create " + absent);
}

absl::Status TargetFile::Restore() {
  const bool was_absent = access(Sibling(kAbsentPrefix).c_str(), F_OK) == 0;
  const int result = was_absent ? unlink(target_.c_str())
                                : rename(Sibling(kBackupPrefix).c_str(), target_.c_str());
  // EBUSY: Commit could not replace this mount point either.
  if (result != 0 && errno != ENOENT && errno != EBUSY) {
    return absl::ErrnoToStatus(errno, "cannot restore the old " + target_.string());
  }
  SyncOrWarn();
  return absl::OkStatus();
}

void TargetFile::RemoveCandidate() const { unlink(candidate().c_str()); }

void TargetFile::RemoveBackup() const {
  unlink(Sibling(kBackupPrefix).c_str());
  unlink(Sibling(kAbsentPrefix).c_str());
}

}  // namespace conclave::ctl
