// The log of a member that does not run: what is written to it by who makes or mends its data, and
// how it is let go so that it can be opened again. Everything blocks; any thread.
#pragma once

#include <memory>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "raft/core/core.h"
#include "raft/wal/wal.h"

namespace conclave::server {

// Opens the log, and returns once the task is in it, durably. Errors are those of opening it.
absl::Status AppendToLog(FileSystem& fs, const raft::WalOptions& options,
                         const raft::AppendTask& task);

// Lets the log go, and waits until the file system has done what was left to it in the background.
// On the log's lane, or where that stands still.
void CloseLog(FileSystem& fs, std::unique_ptr<raft::Wal> wal);

}  // namespace conclave::server
