// Earlier releases could end one table with a tombstone, and begin the next table of that level
// with the value that it hides. LevelDB 1.23 may then drop the tombstone alone (decision 0039). A
// second tombstone makes that harmless, because it overlaps both tables on reaching their level.
#pragma once

#include <string>

#include "base/file_system.h"
#include "kvstore/engine/leveldb_env.h"
#include "leveldb/db.h"

namespace conclave::kv {

// Deletes each deleted row again whose versions span two tables of a level. Call it before `env`
// allows compactions. Blocks, and returns the errors of the disk.
leveldb::Status RepeatSplitDeletes(FileSystem& fs, const std::string& directory, leveldb::DB& db,
                                   LevelDbEnv& env);

}  // namespace conclave::kv
