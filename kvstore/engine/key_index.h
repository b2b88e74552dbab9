// Answers lookups in LevelDB's tables from hash indexes in memory. LevelDB searches the block index
// of each table that may hold a key, about ten under load. Here a table without the key costs one
// cache miss, and the table with it costs one read of a block (decision 0041).
//
// Two facts make a wrong "absent" impossible. An index is built from the verified blocks of one
// table, which never changes, and is not stored. The list of tables follows each record of the
// manifest before LevelDB acts on it, so it has a flushed row before the write buffer drops it.
// In every other case the answer is kUnknown, and the caller asks LevelDB. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_system.h"
#include "base/posix_executor.h"
#include "kvstore/engine/manifest_tables.h"

namespace conclave::kv {

class KeyIndex {
 public:
  struct Options {
    std::string keys_end;   // keys from this one on are not indexed; empty for all keys
    size_t tables_max = 0;  // with more none is indexed, because each keeps its file open
    bool own_thread = true;
  };

  // `fs` must outlive this.
  KeyIndex(FileSystem* fs, Options options);
  ~KeyIndex();

  // Applies the records that were just synced at `offset` of the manifest. Blocks while it indexes
  // the new tables, which are still in the page cache. A table of an earlier run is indexed only
  // once it has cost enough lookups, so opening an engine reads nothing. One thread at a time.
  void OnManifestSynced(const std::string& path, uint64_t offset, std::string_view records);

  enum class Found { kValue, kAbsent, kUnknown };
  // Looks up the newest version of a row in the tables. Never waits for the disk.
  Found Find(std::string_view key, std::string& value);

 private:
  class Table;
  // Runs of tables with ascending keys, newest first. A table of level 0 is a run of its own.
  using Runs = std::vector<std::vector<std::shared_ptr<Table>>>;

  bool Covers(std::string_view key) const {
    return options_.keys_end.empty() || key < options_.keys_end;
  }
  std::shared_ptr<const Runs> Current();
  std::shared_ptr<const Runs> ListRuns() const;
  void IndexSoon(const std::shared_ptr<Table>& table);

  FileSystem* const fs_;
  const Options options_;
  // Used by OnManifestSynced only.
  std::optional<ManifestTables> listed_;
  std::map<uint64_t, std::shared_ptr<Table>> tables_;  // by number

  std::mutex mutex_;
  std::shared_ptr<const Runs> runs_;        // guarded by mutex_; null if the list is unknown
  std::unique_ptr<PosixExecutor> indexer_;  // likewise; started when it is first needed
};

}  // namespace conclave::kv
