// Measures the space that deletes and compactions need or free. These functions wait for the disk,
// so they run on a view, away from the main event loop.
#pragma once

#include <cstdint>
#include <vector>

#include "kvstore/engine/engine.h"

namespace conclave::kv {

// EstimateCleanupBytes grows by at most this much for each byte that the quota counts.
inline constexpr uint64_t kCleanupPerKeptByteMax = 22;

// Returns the free disk space that is needed to delete all keys in one request and compact them.
// It reads a sample of at most 64 buckets (key_totals.h).
uint64_t EstimateCleanupBytes(const EngineReader& view);

// Returns the kept bytes of the delete events of `revision`, which its own compaction leaves.
uint64_t BytesOfDeletesAt(const EngineReader& view, int64_t revision);

// Consecutive revisions that mostly delete keys.
struct LargeDelete {
  int64_t first = 0;
  int64_t last = 0;
  uint64_t event_bytes = 0;  // the kept bytes of the delete events
};

// Returns the runs of revisions above `after` that each delete keys of at least `bytes_min`.
std::vector<LargeDelete> FindLargeDeletes(const EngineReader& view, int64_t after,
                                          uint64_t bytes_min);

// All amounts are kept bytes (kept_bytes.h).
struct CompactionGoal {
  uint64_t wanted = 0;
  uint64_t spared = 0;         // history that must remain, even if less than `wanted` is freed
  uint64_t useful_min = 0;     // freeing less than this is pointless
  int64_t before = INT64_MAX;  // only earlier revisions may be chosen
};

struct CompactionChoice {
  int64_t revision = 0;
  uint64_t freed = 0;
};

// Returns the oldest revision whose compaction reaches the goal, or comes closest to it. Returns 0
// if no compaction is useful. The compaction of `compact_revision` must have finished.
CompactionChoice ChooseCompaction(const EngineReader& view, int64_t compact_revision,
                                  const CompactionGoal& goal);

}  // namespace conclave::kv
