#include "kvstore/watch/event_encoding.h"

#include <cstdint>

#include "base/check.h"
#include "kvstore/kv_encoding.h"

namespace conclave::kv {
namespace {

// WatchResponse and Event of the reference (etcd-v3-wire.md section 3).
constexpr char kEventsTag = WireTag(11, kLengthDelimitedWire);
constexpr char kTypeTag = WireTag(1, kVarintWire);
constexpr char kKvTag = WireTag(2, kLengthDelimitedWire);
constexpr char kPrevKvTag = WireTag(3, kLengthDelimitedWire);
constexpr int kDeleteType = 1;

RecordView RecordViewOf(const Record& record) {
  return {record.create_revision, record.mod, record.version, record.lease, record.value};
}

// The bytes of the encoded event that `encoded` begins with, tag and length included.
size_t FirstEventSize(std::string_view encoded) {
  CHECK(!encoded.empty() && encoded[0] == kEventsTag);
  uint64_t length = 0;
  size_t offset = 1;
  for (int shift = 0;; shift += 7) {
    CHECK(offset < encoded.size() && shift < 64);
    const auto byte = static_cast<unsigned char>(encoded[offset++]);
    length |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  CHECK(length <= encoded.size() - offset);
  return offset + length;
}

}  // namespace

EventView ViewOf(const Event& event) {
  return {event.is_delete, event.key, RecordViewOf(event.record), event.previous};
}

void AppendEncodedEvent(const EventView& event, const Record* previous, std::string& out) {
  const size_t kv_size = KeyValueSize(event.key, event.record);
  const size_t previous_size =
      previous == nullptr ? 0 : KeyValueSize(event.key, RecordViewOf(*previous));
  const int type = event.is_delete ? kDeleteType : 0;
  const size_t event_size =
      NumberFieldSize(type) + BytesFieldSize(kv_size) + BytesFieldSize(previous_size);

  out.reserve(out.size() + BytesFieldSize(event_size));
  out.push_back(kEventsTag);
  AppendVarint(event_size, out);
  AppendNumberField(kTypeTag, type, out);
  AppendKeyValueField(kKvTag, event.key, event.record, out);
  if (previous != nullptr) {
    AppendKeyValueField(kPrevKvTag, event.key, RecordViewOf(*previous), out);
  }
}

std::vector<EncodedPart> SplitEncodedEvents(std::string_view encoded, size_t part_bytes_max) {
  std::vector<EncodedPart> parts;
  while (!encoded.empty()) {
    EncodedPart part;
    size_t size = 0;
    while (size < encoded.size()) {
      const size_t event_size = FirstEventSize(encoded.substr(size));
      if (part.event_count > 0 && size + event_size > part_bytes_max) break;
      size += event_size;
      ++part.event_count;
    }
    part.bytes = encoded.substr(0, size);
    encoded.remove_prefix(size);
    parts.push_back(part);
  }
  return parts;
}

}  // namespace conclave::kv
