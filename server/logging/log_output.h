// Where lines of the log end up: a terminal, a pipe, a file, the journal. Written by the log's own
// thread only (log_session.h), which may wait for it as long as it takes.
#pragma once

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/net/journal.h"
#include "server/logging/log.h"
#include "server/logging/log_rotation.h"

namespace conclave::server {

class LogOutput {
 public:
  virtual ~LogOutput() = default;
  // One whole line. What cannot be written is lost: there is nobody to tell.
  virtual void Write(LogLevel level, std::string_view line) = 0;
};

struct LogOutputOptions {
  std::optional<LogRotation> rotation = std::nullopt;  // of files
  std::string journal_socket = kJournalSocket;
};

// Returns the prefix that gives a line its priority, such as "<4>", if systemd has connected
// `stream` to the journal. Otherwise returns an empty string.
std::string JournalPrefix(std::FILE* stream, LogLevel level);

// Whether a name of --log-outputs is the path of a file.
bool IsLogFile(std::string_view name);

// `name` is one of --log-outputs: default, stderr, stdout, systemd/journal (stderr if no journal
// runs), or the path of a file to append to. A file that is moved away is followed by a new one at
// its path. InvalidArgument names the flag if the file cannot be opened.
absl::StatusOr<std::unique_ptr<LogOutput>> OpenLogOutput(const std::string& name,
                                                         const LogOutputOptions& options = {});

}  // namespace conclave::server
