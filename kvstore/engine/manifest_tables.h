// Reads the list of tables from LevelDB's manifest, without LevelDB and without opening a table.
// Blocks. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/file_system.h"

namespace conclave::kv {

struct ManifestTable {
  uint64_t level = 0;
  uint64_t bytes = 0;
  std::string first;
  std::string last;
};
using ManifestTables = std::map<uint64_t, ManifestTable>;  // by file number

// Applies whole records that begin at `offset` of a manifest. Returns false if one is corrupt.
bool ApplyManifestRecords(std::string_view records, uint64_t offset, ManifestTables& tables);

// Returns nothing if the manifest is missing, unreadable or corrupt.
std::optional<ManifestTables> ReadManifest(FileSystem& fs, const std::string& directory);

}  // namespace conclave::kv
