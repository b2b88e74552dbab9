// Changes the log and the store of a member that is not running, for a restore or for --recover.
// The functions run on the caller's thread, before the member starts.
#pragma once

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/revision_clock.h"
#include "raft/core/core.h"
#include "raft/wal/wal.h"
#include "server/config/config.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

// ---- offline_log.cc ----
// The log of a member that does not run: what is written to it by who makes or mends its data, and
// how it is let go so that it can be opened again. Everything blocks; any thread.

// Opens the log, and returns once the task is in it, durably. Errors are those of opening it.
absl::Status AppendToLog(FileSystem& fs, const raft::WalOptions& options,
                         const raft::AppendTask& task);

// Lets the log go, and waits until the file system has done what was left to it in the background.
// On the log's lane, or where that stands still.
void CloseLog(FileSystem& fs, std::unique_ptr<raft::Wal> wal);

// ---- recovered_store.cc ----
// --recover: raises the survivor's revision above those of the writes that were lost.
// Runs on the main thread, before the member starts.

// Applies the entries that the store lacks, committed or not. Returns the position after the last
// one, or the error of a configuration that cannot be decoded.
absl::StatusOr<raft::LogStart> ApplyWholeLog(const raft::RecoveredState& log, kv::Store& store);

// Applies the whole log of a cluster's only member, truncates the log and raises the revision.
// Closes the WAL, the store and the engine. Blocks, and can be repeated after a crash. Returns the
// disk's errors, or DataLoss.
absl::StatusOr<kv::RaisedRevision> RaiseRecoveredStore(MemberStorage& member,
                                                       const raft::WalOptions& wal,
                                                       const kv::RestoreClock& clock);

// ---- source_clock.cc ----
// Collects the evidence for RevisionAfterRestore from the flags and from a source's files. These
// functions block.

// Records that this release has served the member's data with a quorum. Ignores errors and does not
// sync, because a restore without the mark only takes a higher revision.
void MarkSlowClock(FileSystem& fs, const ServerConfig& config);

// Returns true if `member`, the folder of that name in a data directory, has the mark.
bool HasSlowClockMark(FileSystem& fs, const std::string& member);

// Returns the clock for restoring `source` now, which is a snapshot file or a member's folder.
kv::RestoreClock ClockOfSource(FileSystem& fs, const ServerConfig& config,
                               const std::string& source);

}  // namespace conclave::server
