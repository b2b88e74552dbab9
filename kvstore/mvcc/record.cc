#include "kvstore/mvcc/record.h"

#include <fmt/format.h>

#include "base/coding.h"
#include "base/hash64.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {
namespace {

constexpr uint8_t kPut = 0;
constexpr uint8_t kDelete = 1;

void PutNumber(std::string& out, int64_t value) { PutVarint(out, static_cast<uint64_t>(value)); }
int64_t Number(ByteReader& in) { return static_cast<int64_t>(in.Varint()); }

// Leases may be negative, which as a plain varint takes ten bytes; such ids are rare.
void AppendState(const RecordView& record, std::string& out) {
  PutNumber(out, record.create_revision);
  PutNumber(out, record.version);
  PutNumber(out, record.lease);
}

// Clang's `flatten` inlines only direct calls, and a range reads this for each key.
[[gnu::always_inline]] inline void ReadState(ByteReader& in, RecordView& record) {
  record.create_revision = Number(in);
  record.version = Number(in);
  record.lease = Number(in);
  record.value = in.Take(in.remaining());
}

// Returns the bytes to parse, and notes in `record` what a value pointer leaves out.
std::string_view WithoutPointer(std::string_view bytes, RecordView& record) {
  if (!IsValuePointer(bytes)) return bytes;
  const ValuePointer pointer = ParseValuePointer(bytes).value_or(ValuePointer());
  record.omitted_bytes = pointer.size;
  record.omitted_hash = pointer.hash;
  return pointer.head;
}

bool ParseInto(std::string_view bytes, RecordView& record) {
  ByteReader in(bytes);
  record.mod.main = Number(in);
  record.mod.sub = Number(in);
  ReadState(in, record);
  return in.finished();
}

bool ParseInto(std::string_view bytes, Revision revision, EventView& event) {
  ByteReader in(bytes);
  const uint8_t kind = in.Byte();
  event.is_delete = kind == kDelete;
  event.previous.main = Number(in);
  event.previous.sub = Number(in);
  if (event.previous.main != 0) event.previous_value_bytes = in.Varint();
  event.key = in.Take(in.Varint());
  event.record.mod = revision;
  if (!event.is_delete) ReadState(in, event.record);
  return in.finished() && kind <= kDelete;
}

}  // namespace

uint64_t RecordView::ValueHash() const { return omitted_bytes > 0 ? omitted_hash : Hash64(value); }

void SetRecord(const RecordView& record, std::string& out) {
  SetRecordHead(record, out);
  out.append(record.value);
}

void SetEvent(const EventView& event, std::string& out) {
  SetEventHead(event, out);
  if (!event.is_delete) out.append(event.record.value);
}

[[gnu::flatten]] void SetRecordHead(const RecordView& record, std::string& out) {
  out.clear();
  PutNumber(out, record.mod.main);
  PutNumber(out, record.mod.sub);
  AppendState(record, out);
}

[[gnu::flatten]] void SetEventHead(const EventView& event, std::string& out) {
  out.clear();
  PutByte(out, event.is_delete ? kDelete : kPut);
  PutNumber(out, event.previous.main);
  PutNumber(out, event.previous.sub);
  if (event.previous.main != 0) PutVarint(out, event.previous_value_bytes);
  PutVarint(out, event.key.size());
  out.append(event.key);
  if (!event.is_delete) AppendState(event.record, out);
}

std::optional<RecordView> ParseRecord(std::string_view bytes) {
  RecordView record;
  return !IsValuePointer(bytes) && ParseInto(bytes, record) ? std::optional(record) : std::nullopt;
}

std::optional<EventView> ParseEvent(std::string_view bytes, Revision revision) {
  EventView event;
  return ParseInto(bytes, revision, event) ? std::optional(event) : std::nullopt;
}

[[gnu::flatten]] RecordView ReadRecord(std::string_view bytes, std::string_view key) {
  RecordView record;
  if (!ParseInto(WithoutPointer(bytes, record), record)) {
    EndForCorruptEntry("key", key, "revisions, a version and a lease before its value");
  }
  return record;
}

EventView ReadEvent(std::string_view bytes, Revision revision) {
  EventView event;
  if (!ParseInto(WithoutPointer(bytes, event.record), revision, event)) {
    EndForCorruptEntry("history at revision", fmt::format("{}.{}", revision.main, revision.sub),
                       "a put or a delete");
  }
  return event;
}

void FillKeyValue(std::string_view key, const RecordView& record, mvccpb::KeyValue& out) {
  out.set_key(key.data(), key.size());
  out.set_create_revision(record.create_revision);
  out.set_mod_revision(record.mod.main);
  out.set_version(record.version);
  out.set_value(record.value.data(), record.value.size());
  out.set_lease(record.lease);
}

}  // namespace conclave::kv
