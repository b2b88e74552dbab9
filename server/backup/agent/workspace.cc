#include "server/backup/agent/workspace.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <system_error>
#include <utility>
#include <vector>

namespace conclave::backup {
namespace {

constexpr std::string_view kScratchPrefix = ".conclave-backup-";

void RemoveAbandonedFolders(FileSystem& fs, const std::string& parent) {
  constexpr std::time_t kUnlockedSecondsMax = 60;  // a new folder is not locked yet
  for (const std::string& name : fs.List(parent).value_or(std::vector<std::string>())) {
    const std::string path = fmt::format("{}/{}", parent, name);
    struct stat facts {};
    if (name.starts_with(kScratchPrefix) && lstat(path.c_str(), &facts) == 0 &&
        S_ISDIR(facts.st_mode) && facts.st_uid == geteuid() &&
        facts.st_mtime < std::time(nullptr) - kUnlockedSecondsMax && fs.Lock(path).ok()) {
      fs.RemoveTree(path).IgnoreError();
    }
  }
}

}  // namespace

std::string MessageWithSpaceRemedy(const absl::Status& status) {
  std::string text(status.message());
  if (absl::IsResourceExhausted(status) && text.find(kScratchPrefix) != std::string::npos) {
    text += "; choose a --temp-dir with free space for three snapshots";
  }
  return text;
}

absl::StatusOr<std::unique_ptr<ScratchFolder>> ScratchFolder::Create(const std::string& parent) {
  std::unique_ptr<ScratchFolder> folder(new ScratchFolder());
  RemoveAbandonedFolders(folder->fs_, parent);
  std::string path = fmt::format("{}/{}XXXXXX", parent, kScratchPrefix);
  if (mkdtemp(path.data()) == nullptr) {
    return absl::FailedPreconditionError(
        fmt::format("cannot create a temporary folder in {}: {}; choose another with --temp-dir",
                    parent, std::system_category().message(errno)));
  }
  folder->path_ = std::move(path);
  absl::StatusOr<std::unique_ptr<DirectoryLock>> lock = folder->fs_.Lock(folder->path_);
  if (!lock.ok()) return lock.status();
  folder->lock_ = *std::move(lock);
  return folder;
}

ScratchFolder::~ScratchFolder() {
  if (!path_.empty()) fs_.RemoveTree(path_).IgnoreError();
}

std::string ScratchFolder::PathOf(std::string_view name) const {
  return fmt::format("{}/{}", path_, name);
}

}  // namespace conclave::backup
