#include "kvstore/engine/leveldb_compaction.h"

#include <algorithm>
#include <sstream>
#include <string>

#include "base/check.h"

namespace conclave::kv {

uint64_t SpaceForMerges(leveldb::DB& db, uint64_t file_bytes) {
  // A table below level 1 is merged with about ten tables of the next level.
  constexpr uint64_t kDeepMergeBytes = 128 << 20;
  std::string stats;
  CHECK(db.GetProperty("leveldb.stats", &stats));
  uint64_t all = 0;
  uint64_t upper = 0;  // levels 0 and 1, which are merged as a whole
  std::istringstream lines(stats);
  for (std::string line; std::getline(lines, line);) {
    int level = 0;
    uint64_t tables = 0;
    uint64_t mebibytes = 0;
    if (!(std::istringstream(line) >> level >> tables >> mebibytes)) continue;
    all += mebibytes << 20;
    if (level <= 1) upper += mebibytes << 20;
  }
  // Tombstones take space until they reach the rows that they delete.
  const uint64_t tombstones = all / 8;
  const uint64_t needed = std::max(upper, std::min(all / 2, kDeepMergeBytes + tombstones));
  const uint64_t taken = file_bytes - std::min(file_bytes, all);
  return needed - std::min(needed, taken);
}

}  // namespace conclave::kv
