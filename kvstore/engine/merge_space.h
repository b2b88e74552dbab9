// The disk space that LevelDB's compactions need. Each writes all its new tables before it removes
// an old one, and no flush runs while it waits for space.
#pragma once

#include <cstdint>

#include "leveldb/db.h"

namespace conclave::kv {

// Returns the free space with which the tables of `db` can be merged down to the last level. Does
// not wait for the disk. If `file_bytes`, the size of all its files, is given, the result excludes
// the space that a running merge has already taken.
uint64_t SpaceForMerges(leveldb::DB& db, uint64_t file_bytes = 0);

}  // namespace conclave::kv
