// Where lines of the audit log end up: a file, the journal, or standard error. Used by the log's
// own thread only (audit_log.h), which may wait for it as long as it takes.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/net/journal.h"

namespace conclave::server {

class AuditOutput {
 public:
  virtual ~AuditOutput() = default;
  // Writes some of `lines` from the front and returns how many bytes, which may end within a line:
  // the next call begins with the rest. An error says why nothing can be written now.
  virtual absl::StatusOr<size_t> Write(std::string_view lines) = 0;
};

// `name` is "journal", "stderr", or the path of a file to append to, which is made with mode 0600
// if it is not there. A file that is moved away, as logrotate does, is followed by a new one at the
// same path. InvalidArgument names the flag and the cause.
absl::StatusOr<std::unique_ptr<AuditOutput>> OpenAuditOutput(
    const std::string& name, const std::string& journal_socket = kJournalSocket);

}  // namespace conclave::server
