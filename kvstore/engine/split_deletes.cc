#include "kvstore/engine/split_deletes.h"

#include <optional>
#include <set>
#include <utility>

#include "kvstore/engine/compaction_gate.h"
#include "kvstore/engine/manifest_tables.h"
#include "leveldb/write_batch.h"

namespace conclave::kv {
namespace {

leveldb::Status FindSplitDeletes(FileSystem& fs, const std::string& directory, leveldb::DB& db,
                                 leveldb::WriteBatch& batch) {
  const std::optional<ManifestTables> tables = ReadManifest(fs, directory);
  if (!tables) return leveldb::Status::IOError("cannot read the MANIFEST that was just written");
  std::set<std::pair<uint64_t, std::string>> bounds;  // with their levels
  for (const auto& [file, table] : *tables) {
    if (table.level == 0) continue;  // LevelDB merges all overlapping tables of this level together
    for (const std::string& key : std::set{table.first, table.last}) {
      if (bounds.emplace(table.level, key).second) continue;
      std::string value;
      leveldb::Status status = db.Get({}, key, &value);
      if (!status.ok() && !status.IsNotFound()) return status;
      if (status.IsNotFound()) batch.Delete(key);
    }
  }
  return leveldb::Status::OK();
}

}  // namespace

leveldb::Status RepeatSplitDeletes(FileSystem& fs, const std::string& directory, leveldb::DB& db,
                                   LevelDbEnv& env) {
  leveldb::WriteBatch batch;
  leveldb::WriteBatch nothing;
  leveldb::Status status = FindSplitDeletes(fs, directory, db, batch);
  if (!status.ok() || batch.ApproximateSize() == nothing.ApproximateSize()) return status;
  if (status = db.Write({}, &batch); !status.ok()) return status;
  // With this many tables LevelDB flushes only after a compaction. The deletes then stay in its
  // memtable, where they protect the rows, until the engine's first flush.
  constexpr int kLevel0TablesMax = 12;
  if (TablesOfLevel0(db) >= kLevel0TablesMax) return status;
  env.RunBackground();
  if (status = db.Write({}, nullptr); !status.ok()) return status;  // starts a flush
  env.AwaitFlush();
  env.Drain();
  return db.Write({}, &nothing);  // returns the flush's error
}

}  // namespace conclave::kv
