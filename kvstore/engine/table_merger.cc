#include "kvstore/engine/table_merger.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kvstore/engine/leveldb_compaction.h"
#include "leveldb/write_batch.h"

namespace conclave::kv {
namespace {

constexpr uint64_t kSliceBytes = 128 << 20;
// One table and those of the next level that it may overlap.
constexpr uint64_t kMergeStepBytes = 104 << 20;

int DeepestLevel(const std::vector<ListedTable>& tables) {
  return tables.empty() ? 1 : std::max(tables.back().level, 1);
}

bool IsListed(const ListedTable& table, const std::vector<ListedTable>& tables) {
  return std::ranges::count(tables, table.name, &ListedTable::name) > 0;
}

absl::Status MergeStatus(const leveldb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  return absl::AbortedError("cannot merge tables: " + status.ToString());
}

}  // namespace

absl::StatusOr<std::vector<TableMerger::Slice>> TableMerger::SlicesOf(const DeadSpan& range) {
  absl::StatusOr<std::vector<ListedTable>> tables = tables_->Read();
  if (!tables.ok()) return tables.status();
  std::ranges::sort(*tables, {}, &ListedTable::last);
  std::vector<Slice> slices;
  uint64_t bytes = kSliceBytes;
  for (const ListedTable& table : *tables) {
    if (table.last < range.after || (range.before && table.first > range.before)) continue;
    if (bytes >= kSliceBytes) {
      slices.push_back({slices.empty() ? range.after.value_or("") : slices.back().last, ""});
      bytes = 0;
    }
    slices.back().last = range.before ? std::min(table.last, *range.before) : table.last;
    bytes += table.bytes;
  }
  return slices;
}

// In a small store one step may rewrite all tables. It then needs space for all live rows.
uint64_t TableMerger::SpaceNeeded(uint64_t free) const {
  constexpr uint64_t kTableEntryOverheadBytes = 12;
  const uint64_t usual = SpaceForMerges(*database_.db);
  const uint64_t step = std::min(database_.env->SizeBytes(), kMergeStepBytes);
  if (free < usual || free >= step) return std::max(usual, step);
  uint64_t live = 0;
  const LevelDbView view({}, database_);
  const std::unique_ptr<Iterator> row = view.NewIterator();
  for (row->Seek(""); row->Valid() && live < step; row->Next()) {
    live += row->key().size() + row->value().size() + kTableEntryOverheadBytes;
  }
  return std::max(usual, live);
}

absl::Status TableMerger::Merge(const Slice& slice) {
  const absl::StatusOr<std::vector<ListedTable>> before = TablesIn(slice);
  if (!before.ok()) return before.status();
  const absl::StatusOr<std::vector<ListedTable>> after = PushDown(slice);
  if (!after.ok()) return after.status();
  const ListedTable* previous = nullptr;
  for (const ListedTable& table : *after) {
    // An earlier release may have left the versions of a row in two tables.
    const bool straddles =
        previous != nullptr && previous->level == table.level && previous->last == table.first;
    previous = &table;
    if (!IsListed(table, *before)) continue;
    const absl::StatusOr<bool> dead = tables_->HasDeadRows(table);
    if (!dead.ok()) return dead.status();
    if (!*dead && !straddles) continue;
    if (absl::Status status = Rewrite(table); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<ListedTable>> TableMerger::TablesIn(const Slice& slice) {
  absl::StatusOr<std::vector<ListedTable>> tables = tables_->Read();
  if (!tables.ok()) return tables;
  std::erase_if(*tables, [&slice](const ListedTable& table) {
    return table.last < slice.first || table.first > slice.last;
  });
  return tables;
}

// LevelDB's own compactions may meanwhile move a table below the level at which CompactRange stops.
absl::StatusOr<std::vector<ListedTable>> TableMerger::PushDown(const Slice& slice) {
  absl::StatusOr<std::vector<ListedTable>> tables = TablesIn(slice);
  for (int merged_to = 0; tables.ok() && merged_to < DeepestLevel(*tables);) {
    merged_to = DeepestLevel(*tables);
    gate_->CompactRange(slice.first, slice.last);
    // Only a write returns the error of a compaction. Without the lock, LevelDB could group it with
    // a flush's request to write the memtable, and would then drop that request.
    leveldb::WriteBatch nothing;
    std::unique_lock lock(*writes_);
    const absl::Status status = MergeStatus(database_.db->Write({}, &nothing));
    lock.unlock();
    if (!status.ok()) return status;
    tables = TablesIn(slice);
  }
  return tables;
}

// A concurrent flush can keep the touched row in the memtable, so the result is checked.
absl::Status TableMerger::Rewrite(const ListedTable& table) {
  constexpr int kAttempts = 8;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (absl::Status status = Touch(table.first); !status.ok()) return status;
    const absl::StatusOr<std::vector<ListedTable>> after = PushDown({table.first, table.first});
    if (!after.ok() || !IsListed(table, *after)) return after.status();
  }
  return absl::AbortedError("table " + table.name + " was not rewritten; retry");
}

absl::Status TableMerger::Touch(const std::string& key) {
  const std::lock_guard lock(*writes_);
  std::string value;
  const leveldb::Status read = database_.db->Get({}, key, &value);
  if (read.IsNotFound()) return MergeStatus(database_.db->Delete({}, key));
  return MergeStatus(read.ok() ? database_.db->Put({}, key, value) : read);
}

}  // namespace conclave::kv
