// Loads a new LevelDB engine by writing its tables, value files and manifest directly. Each row is
// written once. All tables are on the first level that is large enough, so no compaction follows.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/engine/engine_loader.h"
#include "kvstore/engine/leveldb_engine.h"

namespace conclave::kv {

// Returns EngineLoader::pointer_bytes_min of a loader with these options.
inline size_t PointerBytesMin(const LevelDbOptions& options) {
  return options.values.locate == nullptr ? 0 : options.values.bytes_min;
}

// Creates `directory`, which must not exist, and returns the error of that. After a crash before
// the engine's first Flush, the directory must be removed. `fs` must outlive the loader.
absl::StatusOr<std::unique_ptr<EngineLoader>> NewLevelDbLoader(FileSystem* fs,
                                                               const std::string& directory,
                                                               const LevelDbOptions& options);

}  // namespace conclave::kv
