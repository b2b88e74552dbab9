// A store's record of the revision at which it continues after a restore or a recovery
// (revision_clock.h). Locks and ZooKeeper sessions from before that revision may have ended in the
// history that was lost. docs/internals/storage.md describes the record.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/store.h"

namespace conclave::kv {

// The distance to the known revisions if no clock can be used. No clock gives a lower revision.
inline constexpr int64_t kRestoreRevisionStep = 1'000'000'000;

// Records that the history before `revision` may be incomplete.
void PutRestoredRevision(int64_t revision, WriteBatch& batch);

// Raises the revision of the store in `engine`, marks its history as compacted and records the
// revision, all in one batch. The store must be closed. Fails with DataLoss if it is corrupt.
absl::Status RaiseRevision(Engine& engine, int64_t revision);

// Records a raise of a running store (mvcc/raise.h) if it has passed kRestoreRevisionStep.
void NoteLongRaise(int64_t from, int64_t to, WriteBatch& batch);

// Returns `revision`, the store's, unless only a raise has taken it to kRestoreRevisionStep. It
// then returns the revision before that raise, so that the store does not look like a restored one.
int64_t RevisionWithoutLongRaises(const EngineReader& engine, int64_t revision);

// Returns true if `revision` is older than the recorded one. Reads one engine entry if `revision`
// is compacted. Must not be called while a batch is being applied.
bool PrecedesRestore(const Store& store, int64_t revision);

}  // namespace conclave::kv
