// What a change of one key writes: its latest record, the event, the pointer to what was before,
// and the totals. Shared by those who make changes: commands (write_txn.h), and a backup that is
// taken over (backup/store_builder.h). Which lease has the key is the caller's to write. Apply
// lane.
#pragma once

#include <cstdint>
#include <string_view>

#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {

// What must be known of the record that a change replaces or deletes.
struct ReplacedRecord {
  ReplacedRecord() = default;  // there is none
  ReplacedRecord(std::string_view key, const RecordView& record);

  bool exists() const { return mod.main != 0; }

  Revision mod;
  uint64_t value_bytes = 0;
  int64_t listed_bytes = 0;
  int64_t lease = 0;
};

// `event` is later than all before it, and says itself what it follows: replaced.mod and
// value_bytes. Its key and value may not lie in the drain's batch, which grows.
void WriteChange(const EventView& event, const ReplacedRecord& replaced, KeySpace& keys);

// After a drain was written out: evens out the buckets of the totals, if that is due.
void BalanceTotals(KeySpace& keys);
// Does the same after KeyTotals::WriteChanged, and adds the rows to `batch`.
void BalanceTotals(KeySpace& keys, WriteBatch& batch);

}  // namespace conclave::kv
