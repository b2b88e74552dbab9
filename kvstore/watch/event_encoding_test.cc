// The hand-made encoding against the generated Protobuf code, byte for byte.
#include "kvstore/watch/event_encoding.h"

#include <string>
#include <vector>

#include "base/random.h"
#include "gtest/gtest.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {
namespace {

void Fill(const std::string& key, const Record& record, mvccpb::KeyValue* kv) {
  kv->set_key(key);
  kv->set_create_revision(record.create_revision);
  kv->set_mod_revision(record.mod.main);
  kv->set_version(record.version);
  kv->set_lease(record.lease);
  kv->set_value(record.value);
}

std::string ByProtobuf(const Event& event, const Record* previous) {
  etcdserverpb::WatchResponse response;
  mvccpb::Event* const encoded = response.add_events();
  encoded->set_type(event.is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
  Fill(event.key, event.record, encoded->mutable_kv());
  if (previous != nullptr) Fill(event.key, *previous, encoded->mutable_prev_kv());
  return response.SerializeAsString();
}

std::string Encoded(const Event& event, const Record* previous) {
  std::string out;
  AppendEncodedEvent(ViewOf(event), previous, out);
  return out;
}

// Every varint length, and negative numbers (ten bytes).
int64_t RandomNumber(Random& random) {
  return static_cast<int64_t>(random.Next() >> random.Below(64));
}

Record RandomRecord(Random& random) {
  return {.create_revision = RandomNumber(random),
          .mod = {RandomNumber(random), 0},
          .version = RandomNumber(random),
          .lease = random.OneIn(2) ? 0 : RandomNumber(random),
          .value = std::string(random.OneIn(4) ? random.Below(20000) : random.Below(3), 'v')};
}

TEST(EventEncoding, IsWhatProtobufWrites) {
  Random random(1);
  for (int i = 0; i < 2000; ++i) {
    Event event{.is_delete = random.OneIn(3),
                .key = std::string(random.Between(1, random.OneIn(4) ? 300 : 3), 'k'),
                .record = RandomRecord(random),
                .previous = {}};
    if (event.is_delete) event.record = {.mod = event.record.mod, .value = {}};
    const Record previous = RandomRecord(random);
    ASSERT_EQ(Encoded(event, nullptr), ByProtobuf(event, nullptr));
    ASSERT_EQ(Encoded(event, &previous), ByProtobuf(event, &previous));
  }
}

TEST(EventEncoding, AppendsBehindWhatIsThere) {
  const Event event{.key = "k", .record = {.mod = {2, 0}, .value = {}}, .previous = {}};
  std::string out = "before";
  AppendEncodedEvent(ViewOf(event), nullptr, out);
  EXPECT_EQ(out, "before" + ByProtobuf(event, nullptr));
}

TEST(SplitEncodedEvents, CutsBetweenEventsWithinTheLimit) {
  std::string encoded;
  std::vector<size_t> sizes;
  for (const size_t value_size : {10, 10, 200, 10, 130, 10}) {
    const Event event{.key = "k",
                      .record = {.mod = {2, 0}, .value = std::string(value_size, 'v')},
                      .previous = {}};
    const std::string one = Encoded(event, nullptr);
    sizes.push_back(one.size());
    encoded += one;
  }
  std::vector<size_t> counts;
  std::string joined;
  for (const EncodedPart& part : SplitEncodedEvents(encoded, sizes[0] + sizes[1])) {
    counts.push_back(part.event_count);
    joined += part.bytes;
    if (part.event_count > 1) {
      EXPECT_LE(part.bytes.size(), sizes[0] + sizes[1]);
    }
  }
  EXPECT_EQ(counts, (std::vector<size_t>{2, 1, 1, 1, 1}));
  EXPECT_EQ(joined, encoded);
  EXPECT_EQ(SplitEncodedEvents(encoded, encoded.size()).size(), 1u);
  EXPECT_EQ(SplitEncodedEvents(encoded, 0).size(), 6u);
  EXPECT_TRUE(SplitEncodedEvents("", 100).empty());
}

}  // namespace
}  // namespace conclave::kv
