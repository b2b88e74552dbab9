// How a key's latest record and an event of history are written in the engine (keys.h says where).
// Values come last and unencoded, so that reading one copies nothing. Pure functions, any lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/mvcc/event.h"
#include "kvstore/proto/kv.pb.h"

namespace conclave::kv {

// A read can leave out the values that are in value files, and so needs no disk access for them.
enum class Values { kRead, kMayOmit };

// A Record whose value lies in the bytes it was read from.
struct RecordView {
  int64_t create_revision = 0;
  Revision mod;
  int64_t version = 0;
  int64_t lease = 0;
  std::string_view value;
  // The size and Hash64 of a value that was left out, see Values. `value` is empty then.
  uint64_t omitted_bytes = 0;
  uint64_t omitted_hash = 0;

  uint64_t value_bytes() const { return value.size() + omitted_bytes; }
  uint64_t ValueHash() const;
  void ClearValue() {
    value = {};
    omitted_bytes = 0;
  }
  Record Copy() const { return {create_revision, mod, version, lease, std::string(value)}; }
};

// An Event whose key and value lie in the bytes it was read from; `record.mod` is its own revision.
struct EventView {
  bool is_delete = false;
  std::string_view key;
  RecordView record;
  Revision previous;
  uint64_t previous_value_bytes = 0;  // so that whoever removes that version knows what it took

  Event Copy() const { return {is_delete, std::string(key), record.Copy(), previous}; }
};

// Each Set replaces `out`, whose buffer callers keep.
void SetRecord(const RecordView& record, std::string& out);
void SetEvent(const EventView& event, std::string& out);
// The same without the value, which comes last.
void SetRecordHead(const RecordView& record, std::string& out);
void SetEventHead(const EventView& event, std::string& out);

// Return nothing if the bytes are not a record or an event, or are a value pointer.
std::optional<RecordView> ParseRecord(std::string_view bytes);
std::optional<EventView> ParseEvent(std::string_view bytes, Revision revision);

// Fatal if the bytes are none: they are checksummed, so the disk or the program is broken. `key` is
// whose record it is. Both also accept a value pointer, and then leave the value out.
RecordView ReadRecord(std::string_view bytes, std::string_view key);
// `revision` is what the event's key in the engine says.
EventView ReadEvent(std::string_view bytes, Revision revision);

// As clients see it.
void FillKeyValue(std::string_view key, const RecordView& record, mvccpb::KeyValue& out);

}  // namespace conclave::kv
