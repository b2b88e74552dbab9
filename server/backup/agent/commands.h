// The four commands of conclave-backup, and the parts of a command line that they share. They throw
// ctl::Failure, as the commands of conclavectl do, and return the exit status.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/posix_progress_line.h"
#include "client/ctl/backup_flags.h"
#include "client/ctl/failure.h"
#include "server/backup/agent/object_store.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

struct Invocation {
  ctl::BackupFlags flags;  // `timeline` is also set by a URL that ends with a timeline's name
  ctl::GlobalOptions options;
  std::string url;              // without a timeline
  std::atomic<bool>& stopping;  // set by SIGINT and SIGTERM

  // Opens the archive. Retries and requests to S3 end once `cancelled` is set, which must outlive
  // the store. --retry-for applies to reads, and with `create` also to writes.
  std::unique_ptr<ObjectStore> OpenStore(bool create, const std::atomic<bool>& cancelled) const;
  // Returns a workspace in --temp-dir, else in `fallback`, else in $TMPDIR or /var/tmp. It passes
  // a line of progress to `print` every five seconds, and ends operations once `stopping` is set.
  // On a terminal, it shows the progress on `line` instead, unless that is null.
  Workspace MakeWorkspace(std::function<void(const std::string&)> print, std::string fallback = "",
                          ProgressLine* line = nullptr) const;
};

// Throws the error as a Failure.
void Require(const absl::Status& status);
// Returns the value, or throws the error as a Failure.
template <typename T>
T Require(absl::StatusOr<T> result) {
  Require(result.status());
  return *std::move(result);
}

// Writes a line to the standard error, with escapes for control characters.
void PrintLine(const std::string& text);

// Archives the cluster's changes until a signal arrives.
int RunAgent(const Invocation& invocation);
// Prints the timelines.
int ListArchive(const Invocation& invocation);
// Verifies the timelines, and fails if one has a problem.
int VerifyArchive(const Invocation& invocation);
// Writes a data directory or a snapshot file.
int RestoreArchive(const Invocation& invocation);

}  // namespace conclave::backup
