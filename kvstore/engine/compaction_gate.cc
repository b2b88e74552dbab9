#include "kvstore/engine/compaction_gate.h"

#include <string>

#include "absl/strings/numbers.h"
#include "base/check.h"
#include "kvstore/engine/leveldb_compaction.h"
#include "leveldb/write_batch.h"

namespace conclave::kv {

void CompactionGate::Attach(leveldb::DB* db) {
  db_ = db;
  env_->SetCompactionRules(
      {.is_due = [this] { return IsDue(); }, .pace = [this] { return Pace(); }});
}

void CompactionGate::EndStartup() {
  just_opened_ = false;
  env_->TryHeldCompaction();
}

void CompactionGate::OpenForGood() {
  ++forced_;
  ++awaited_;
  env_->TryHeldCompaction();
}

void CompactionGate::CountLookup() {
  if (++lookups_ % kLookupsRepayingCompaction != 0) return;
  lookups_repay_ = true;
  env_->TryHeldCompaction();
}

void CompactionGate::CompactRange(std::string_view first, std::string_view last) {
  const std::lock_guard lock(range_mutex_);
  {
    const std::lock_guard between_flushes(*writes_);
    compacts_range_ = true;
  }
  Force(first, last);
  compacts_range_ = false;
}

// LevelDB writes the memtable before it looks at the range, and the empty key has nothing to merge.
void CompactionGate::WriteMemtable() {
  ++awaited_;
  Force("", "");
  --awaited_;
}

void CompactionGate::FillMemtable(std::string_view unused_key, size_t bytes) {
  leveldb::WriteBatch padding;
  padding.Put(ToSlice(unused_key), std::string(bytes, '\0'));
  padding.Delete(ToSlice(unused_key));
  db_->Write(leveldb::WriteOptions(), &padding);
}

void CompactionGate::Force(std::string_view first, std::string_view last) {
  ++forced_;
  env_->TryHeldCompaction();
  const leveldb::Slice begin = ToSlice(first);
  const leveldb::Slice end = ToSlice(last);
  db_->CompactRange(&begin, &end);
  --forced_;
}

bool CompactionGate::IsDue() {
  if (forced_ > 0 || lookups_repay_.exchange(false)) return true;
  if (just_opened_ && CompactionPace(TablesOfLevel0(*db_)) > 0) return false;
  std::string stats;
  CHECK(db_->GetProperty("leveldb.stats", &stats));
  return IsSizeCompactionDue(stats);
}

int64_t TablesOfLevel0(leveldb::DB& db) {
  std::string tables;
  int64_t count = 0;
  CHECK(db.GetProperty("leveldb.num-files-at-level0", &tables) && absl::SimpleAtoi(tables, &count));
  return count;
}

uint64_t CompactionGate::Pace() const {
  return drained_ || awaited_ > 0 ? 0 : CompactionPace(TablesOfLevel0(*db_));
}

}  // namespace conclave::kv
