// What long operations on an archive need besides the archive: temporary disk space, and a way to
// report their progress and to be interrupted. One thread uses each object.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/posix_file_system.h"

namespace conclave::backup {

struct Workspace {
  std::string temporary_directory;
  // Called often. `total` is 0 if it is unknown. An error ends the operation with that error.
  std::function<absl::Status(std::string_view task, uint64_t done, uint64_t total)> progress;
};

// Returns the message of `status`, with a remedy if it says that a ScratchFolder is full.
std::string MessageWithSpaceRemedy(const absl::Status& status);

// A private folder that the destructor removes. Its files are never synced.
class ScratchFolder {
 public:
  // Creates a folder in `parent`, and removes those that killed processes have left there. Fails
  // with FailedPrecondition.
  static absl::StatusOr<std::unique_ptr<ScratchFolder>> Create(const std::string& parent);
  ~ScratchFolder();

  // Returns the path of a file in the folder.
  std::string PathOf(std::string_view name) const;
  // Returns the file system for the folder's files, which must be closed before the folder goes.
  FileSystem& fs() { return fs_; }

 private:
  ScratchFolder() = default;

  PosixFileSystem fs_{PosixFileSystemOptions{.sync = false}};
  std::string path_;
  std::unique_ptr<DirectoryLock> lock_;
};

}  // namespace conclave::backup
