// When LevelDB should compact. By itself it does so for two reasons: a level has become too large,
// or a table has often been looked at in vain. The second is mostly a loss: with Bloom filters such
// a look costs a microsecond, and some hundred of them have a table of 8 MiB merged with what
// overlaps it, so that a load of gets, or of puts in a large store, keeps the disk and a core busy
// for nothing. The engine lets the first kind through, and of the second one for so many lookups.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "leveldb/db.h"

namespace conclave::kv {

// A merge of some 40 MiB takes 0.3 s of a core.
inline constexpr uint64_t kLookupsRepayingCompaction = 300'000;

// Deleted rows of history for which their space is asked back: some 6 MiB of events of 256 bytes,
// about what a full write buffer has. Level 0 and 1 are merged for it, some 40 MiB, as they would
// be soon anyway.
inline constexpr size_t kReclaimedRowsMin = 20'000;

// Returns true if so many deleted history rows, whose values take `value_bytes` in the tables, are
// worth a compaction of history. That rewrites all older history, so the rows must make up an
// eighth of the engine or of the free space.
bool IsReclaimWorthwhile(size_t rows, uint64_t value_bytes, uint64_t engine_bytes,
                         uint64_t free_bytes);

// How fast a compaction may write, in bytes a second, with so many tables on level 0; 0: as fast as
// it can. The log's syncs share the disk with it: their p99 is 2 to 3 ms alone and beside 20 MB/s,
// 5 to 11 ms beside 80 MB/s. Level 0 grows while compactions are too slow for what is written, so
// they get faster before LevelDB holds writes back, at 8 tables.
uint64_t CompactionPace(int64_t level0_tables);

// By LevelDB's "leveldb.stats" property, which has a line for each level that has tables, its sizes
// in whole MiB: level 0 is due with 4 tables, level 1 with 10 MiB, each next one with ten times as
// many (LevelDB, doc/impl.md).
bool IsSizeCompactionDue(std::string_view stats);

// ---- merge_space.cc ----
// The disk space that LevelDB's compactions need. Each writes all its new tables before it removes
// an old one, and no flush runs while it waits for space.

// Returns the free space with which the tables of `db` can be merged down to the last level. Does
// not wait for the disk. If `file_bytes`, the size of all its files, is given, the result excludes
// the space that a running merge has already taken.
uint64_t SpaceForMerges(leveldb::DB& db, uint64_t file_bytes = 0);

}  // namespace conclave::kv
