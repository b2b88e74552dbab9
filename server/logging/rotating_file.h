// A log file that makes room for a new one when it would grow too large. The old one stays beside
// it as name-2026-12-24T18-00-00.000.log, the name that etcd gives it, and is compressed and
// removed by a thread of its own. Written by the log's thread only.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/net/followed_file.h"
#include "base/posix_executor.h"
#include "server/logging/log_rotation.h"

namespace conclave::server {

class RotatingFile {
 public:
  using Clock = std::function<std::chrono::system_clock::time_point()>;

  // Unavailable if the file cannot be opened.
  static absl::StatusOr<std::unique_ptr<RotatingFile>> Open(
      const std::string& path, const LogRotation& rotation,
      Clock clock = std::chrono::system_clock::now);

  // One whole line, in one file. What cannot be written is lost.
  void Write(std::string_view line);

 private:
  RotatingFile(std::string path, const LogRotation& rotation, Clock clock,
               std::unique_ptr<FollowedFile> file);
  void Rotate();
  void TidyUp();

  const std::string path_;
  const LogRotation rotation_;
  const Clock clock_;
  const std::unique_ptr<FollowedFile> file_;
  PosixExecutor old_files_{"old-logs"};
};

}  // namespace conclave::server
