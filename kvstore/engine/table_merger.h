// Removes all tombstones and hidden rows of a key range from LevelDB's tables. LevelDB's
// CompactRange alone does not: it leaves the deepest tables alone unless a higher one overlaps
// them. All calls block. One thread at a time.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/engine/compaction_gate.h"
#include "kvstore/engine/dead_spans.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/table_list.h"

namespace conclave::kv {

class TableMerger {
 public:
  // The keys from `first` to `last`, both included.
  struct Slice {
    std::string first;
    std::string last;
  };

  // Every other writer of the database must hold `writes`. The pointers must outlive this.
  TableMerger(Database database, TableList* tables, CompactionGate* gate, std::mutex* writes)
      : database_(database), tables_(tables), gate_(gate), writes_(writes) {}

  // Divides the part of `range` that has tables into slices of a few seconds of work.
  absl::StatusOr<std::vector<Slice>> SlicesOf(const DeadSpan& range);
  // Returns the free disk space that Merge needs. The estimate is refined if it exceeds `free`.
  uint64_t SpaceNeeded(uint64_t free) const;
  // Merges the slice. Returns the error of a read, or Aborted if LevelDB has stopped working.
  absl::Status Merge(const Slice& slice);

 private:
  absl::StatusOr<std::vector<ListedTable>> TablesIn(const Slice& slice);
  // Merges all rows of the slice into one level, and returns the tables that it has afterwards.
  absl::StatusOr<std::vector<ListedTable>> PushDown(const Slice& slice);
  // Makes LevelDB replace the table.
  absl::Status Rewrite(const ListedTable& table);
  // Writes the current state of the row again.
  absl::Status Touch(const std::string& key);

  const Database database_;
  TableList* const tables_;
  CompactionGate* const gate_;
  std::mutex* const writes_;
};

}  // namespace conclave::kv
