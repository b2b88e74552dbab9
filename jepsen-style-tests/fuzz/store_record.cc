// Keys and records as the store keeps them, made of any numbers and bytes.
//
// ReadRecord and ReadEvent end the process if the engine gives back what the store has not written
// (kvstore/mvcc/record.h), so they get only what their encoders have written of the input. What the
// engine holds when a store opens is judged by the target store_state.
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"

namespace conclave::fuzz::store_record {
namespace {

using kv::EventView;
using kv::RecordView;
using kv::Revision;

bool Same(const RecordView& a, const RecordView& b) {
  return a.create_revision == b.create_revision && a.mod == b.mod && a.version == b.version &&
         a.lease == b.lease && a.value == b.value;
}

void CheckRecord(std::string_view key, const RecordView& record) {
  std::string bytes;
  kv::SetRecord(record, bytes);
  CHECK(Same(kv::ReadRecord(bytes, key), record));

  // Clients get it in an encoding of our own, which must be Protobuf's.
  constexpr char kTag = kv::WireTag(2, kv::kLengthDelimitedWire);
  std::string field;
  kv::AppendKeyValueField(kTag, key, record, field);
  CHECK(field.size() == kv::ListedBytes(key, record) && field.front() == kTag);
  mvccpb::KeyValue wanted;
  kv::FillKeyValue(key, record, wanted);
  ByteReader in(std::string_view(field).substr(1));
  const std::string_view message = in.Take(in.Varint());
  CHECK(in.finished() && message == wanted.SerializeAsString());
}

void CheckEvent(const EventView& event) {
  std::string bytes;
  kv::SetEvent(event, bytes);
  const EventView again = kv::ReadEvent(bytes, event.record.mod);
  CHECK(again.is_delete == event.is_delete && again.key == event.key);
  CHECK(again.previous == event.previous);
  CHECK(again.previous_value_bytes == event.previous_value_bytes);
  CHECK(Same(again.record, event.record));
}

void CheckKeys(std::string_view key, Revision revision) {
  CHECK(kv::ParseHistoryKey(kv::HistoryKey(revision)) == revision);
  const std::string pointer = kv::PointerKey(key, revision);
  const auto prefix = kv::ParsePointerPrefix(pointer);
  CHECK(prefix && kv::KeyOfPointerPrefix(*prefix) == key);
  // Of the past of two keys, all of one comes first.
  const std::string longer = std::string(key).append("\0", 1);
  CHECK(pointer < kv::PointerKey(longer, {}));
}

void Run(std::string_view input) {
  ByteReader in(input);
  const bool is_delete = in.Byte() % 2 == 1;
  const auto number = [&in] { return static_cast<int64_t>(in.Varint()); };
  const Revision revision{number(), in.Fixed32()};
  const Revision previous{number(), in.Fixed32()};
  RecordView record{.create_revision = number(),
                    .mod = revision,
                    .version = number(),
                    .lease = number(),
                    .value = {}};
  const uint64_t previous_value_bytes = previous.main == 0 ? 0 : in.Varint();
  const std::string_view key = in.Take(in.Byte());
  if (!in.ok()) return;
  record.value = in.Take(in.remaining());
  CheckRecord(key, record);
  if (is_delete) record = {.mod = revision, .value = {}};
  CheckEvent({.is_delete = is_delete,
              .key = key,
              .record = record,
              .previous = previous,
              .previous_value_bytes = previous_value_bytes});
  CheckKeys(key, revision);
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  for (const uint8_t is_delete : {0, 1}) {
    std::string& seed = seeds.emplace_back();
    PutByte(seed, is_delete);
    PutVarint(seed, 300);  // revision
    PutFixed32(seed, 1);
    PutVarint(seed, 200);  // the one before
    PutFixed32(seed, 0);
    for (const int64_t number : {100, 3, -7, 20}) PutVarint(seed, static_cast<uint64_t>(number));
    PutByte(seed, 3);
    seed.append("a\0b", 3).append("value");
  }
  return seeds;
}

const AddTarget added({.name = "store_record", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::store_record
