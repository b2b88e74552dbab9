#include "kvstore/mvcc/key_change.h"

#include <string>

#include "base/seeded_bug.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/span_totals.h"

namespace conclave::kv {
namespace {

int64_t BytesOf(std::string_view key, const RecordView& record) {
  return static_cast<int64_t>(ListedBytes(key, record));
}

// What compaction has removed needs no pointer: only a backup still has such events.
bool NeedsPointer(const EventView& event, const KeySpace& keys) {
  return HasPointer(event) && event.record.mod.main > keys.compaction.finished;
}

// The event, and its pointer if it has one.
void WriteEvent(const EventView& event, KeySpace& keys) {
  WriteBatch& batch = keys.drain.batch();
  std::string& bytes = keys.scratch;
  std::string& engine_key = keys.scratch_key;
  SetEventHead(event, bytes);
  SetHistoryKey(event.record.mod, engine_key);
  batch.Put(engine_key, bytes, event.is_delete ? std::string_view() : event.record.value);
  if (NeedsPointer(event, keys)) {
    SetPointerPrefix(event.key, engine_key);
    AppendRevision(event.record.mod, engine_key);
    SetPointer(event.previous, bytes);
    batch.Put(engine_key, bytes);
  }
  keys.kept_bytes += BytesOfEvent(event.key, event.record.value.size());
}

}  // namespace

ReplacedRecord::ReplacedRecord(std::string_view key, const RecordView& record)
    : mod(record.mod),
      value_bytes(record.value_bytes()),
      listed_bytes(BytesOf(key, record)),
      lease(record.lease) {}

void WriteChange(const EventView& event, const ReplacedRecord& replaced, KeySpace& keys) {
  if (event.is_delete) {
    keys.drain.DeleteLatest(event.key);
    WriteEvent(event, keys);
    if (!replaced.exists()) return;
    keys.totals.Remove(event.key, replaced.listed_bytes);
    if (keys.spans != nullptr) keys.spans->Change(event.key, {-1, -replaced.listed_bytes});
    return;
  }
  SetRecordHead(event.record, keys.scratch);
  keys.drain.PutLatest(event.key, keys.scratch, event.record.value);
  WriteEvent(event, keys);
  const int64_t listed_bytes = BytesOf(event.key, event.record);
  if (!replaced.exists()) {
    keys.totals.Add(event.key, listed_bytes);
  } else if (!SEEDED_BUG(kPutOfOtherSizeNotTold)) {
    keys.totals.Grow(event.key, listed_bytes - replaced.listed_bytes);
  }
  if (keys.spans != nullptr) {
    keys.spans->Change(event.key,
                       {replaced.exists() ? 0 : 1, listed_bytes - replaced.listed_bytes});
  }
}

void BalanceTotals(KeySpace& keys) {
  if (!keys.totals.needs_balance()) return;
  WriteBatch batch;
  BalanceTotals(keys, batch);
  if (!batch.empty()) keys.engine->Write(batch);
}

void BalanceTotals(KeySpace& keys, WriteBatch& batch) {
  keys.totals.Balance(
      [&keys](const KeySpan& span, KeyTotals::Visit visit) {
        keys.latest.Scan(span, Values::kMayOmit,
                         [&](std::string_view key, const RecordView& record) {
                           visit(key, BytesOf(key, record));
                           return true;
                         });
      },
      batch);
}

}  // namespace conclave::kv
