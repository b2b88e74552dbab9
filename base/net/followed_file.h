// A file of log lines that is known by its path: once it is moved away, as logrotate does, the next
// line begins a new one there. Nobody has to say so, and no line is lost. Any thread, one at a
// time; it may wait for the disk, or for who reads a pipe.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {

// Writes some of `lines` from the front and returns how many bytes, which may end within a line. An
// error names `name` and says why nothing can be written now.
absl::StatusOr<size_t> WriteLines(int fd, const std::string& name, std::string_view lines);

class FollowedFile {
 public:
  // Makes the file with `mode` if it is not there. One that follows another has the mode of that.
  static absl::StatusOr<std::unique_ptr<FollowedFile>> Open(std::string path, mode_t mode);

  // As WriteLines. A line that has been begun ends in the same file.
  absl::StatusOr<size_t> Write(std::string_view lines);

  // Bytes of the file, as far as they were written here or there from the start.
  uint64_t size() const { return size_; }

 private:
  FollowedFile(std::string path, mode_t mode) : path_(std::move(path)), mode_(mode) {}
  absl::Status OpenPath();
  bool WasMoved() const;

  const std::string path_;
  mode_t mode_;
  ScopedFd file_;
  dev_t device_ = 0;
  ino_t inode_ = 0;
  uint64_t size_ = 0;
  bool within_line_ = false;
};

}  // namespace conclave::server
