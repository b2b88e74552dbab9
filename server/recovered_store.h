// --recover: raises the survivor's revision above those of the writes that were lost.
// Runs on the main thread, before the member starts.
#pragma once

#include "absl/status/statusor.h"
#include "kvstore/revision_clock.h"
#include "raft/wal/wal.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

// Applies the entries that the store lacks, committed or not. Returns the position after the last
// one, or the error of a configuration that cannot be decoded.
absl::StatusOr<raft::LogStart> ApplyWholeLog(const raft::RecoveredState& log, kv::Store& store);

// Applies the whole log of a cluster's only member, truncates the log and raises the revision.
// Closes the WAL, the store and the engine. Blocks, and can be repeated after a crash. Returns the
// disk's errors, or DataLoss.
absl::StatusOr<kv::RaisedRevision> RaiseRecoveredStore(MemberStorage& member,
                                                       const raft::WalOptions& wal,
                                                       const kv::RestoreClock& clock);

}  // namespace conclave::server
