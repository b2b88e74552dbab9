// Measures the space that deletes and compactions need or free. These functions wait for the disk,
// so they run on a view, away from the main event loop.
#pragma once

#include <cstdint>

#include "kvstore/engine/engine.h"

namespace conclave::kv {

// EstimateCleanupBytes grows by at most this much for each byte that the quota counts.
inline constexpr uint64_t kCleanupPerKeptByteMax = 22;

// Returns the free disk space that is needed to delete all keys in one request and compact them.
// It reads a sample of at most 64 buckets (key_totals.h).
uint64_t EstimateCleanupBytes(const EngineReader& view);

// Returns the kept bytes of the delete events of `revision`, which its own compaction leaves.
uint64_t BytesOfDeletesAt(const EngineReader& view, int64_t revision);

// All amounts are kept bytes (kept_bytes.h).
struct CompactionGoal {
  uint64_t wanted = 0;
  uint64_t spared = 0;      // history that must remain, even if less than `wanted` is freed
  uint64_t useful_min = 0;  // freeing less than this is pointless
};

// Returns the oldest revision whose compaction reaches the goal, or comes closest to it. Returns 0
// if no compaction is useful. The compaction of `compact_revision` must have finished.
int64_t ChooseCompaction(const EngineReader& view, int64_t compact_revision,
                         const CompactionGoal& goal);

}  // namespace conclave::kv
