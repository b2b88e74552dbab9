// What is encoded by hand is what Protobuf would have made of it.
#include "kvstore/kv_encoding.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <string>

#include "base/random.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {
namespace {

std::string ByProtobuf(const std::string& key, const RecordView& record) {
  etcdserverpb::RangeResponse response;
  FillKeyValue(key, record, *response.add_kvs());
  return response.SerializeAsString();
}

void ExpectAsProtobuf(const std::string& key, const RecordView& record) {
  const std::string expected = ByProtobuf(key, record);
  std::string encoded = "before";
  AppendKeyValueField(WireTag(2, kLengthDelimitedWire), key, record, encoded);
  EXPECT_EQ(encoded, "before" + expected) << key.size() << " " << record.value.size();
  EXPECT_EQ(ListedBytes(key, record), expected.size());
}

TEST(KvEncodingTest, KeysAndValuesOfAnySize) {
  const std::string value(70'000, 'v');
  for (const size_t key_size : {0, 1, 127, 128, 150, 170, 171, 172, 180, 200, 255, 256, 5'000}) {
    for (const size_t value_size : {0, 1, 127, 128, 16'383, 16'384, 70'000}) {
      const RecordView record = {.create_revision = 5,
                                 .mod = {.main = 1'000'000, .sub = 3},
                                 .version = 200,
                                 .value = std::string_view(value).substr(0, value_size)};
      ExpectAsProtobuf(std::string(key_size, 'k'), record);
    }
  }
}

TEST(KvEncodingTest, NumbersOfAnySize) {
  for (int bits = 0; bits < 63; ++bits) {
    for (const int64_t number : {int64_t{1} << bits, (int64_t{1} << bits) - 1}) {
      ExpectAsProtobuf("key", {.create_revision = number,
                               .mod = {.main = number},
                               .version = number,
                               .lease = -number,
                               .value = "value"});
    }
  }
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  ExpectAsProtobuf("key",
                   {.create_revision = kMost, .mod = {.main = kMost}, .lease = kMost, .value = {}});
}

TEST(KvEncodingTest, ResponseHeadersMatchProtobuf) {
  for (const uint64_t number : {uint64_t{0}, uint64_t{127}, uint64_t{128}, UINT64_MAX}) {
    etcdserverpb::RangeResponse expected;
    expected.mutable_header()->set_cluster_id(number);
    expected.mutable_header()->set_member_id(number / 2);
    expected.mutable_header()->set_revision(static_cast<int64_t>(number / 3));
    expected.mutable_header()->set_raft_term(number / 4);
    std::string encoded = "before";
    AppendResponseHeader({number, number / 2, static_cast<int64_t>(number / 3), number / 4},
                         encoded);
    EXPECT_EQ(encoded, "before" + expected.SerializeAsString());
  }
}

TEST(KvEncodingTest, RandomOnes) {
  Random random(1);
  const auto number = [&random] { return static_cast<int64_t>(random.Next() >> random.Below(64)); };
  for (int round = 0; round < 3'000; ++round) {
    const std::string key(random.Below(400), 'k');
    const std::string value(random.Below(400), 'v');
    ExpectAsProtobuf(key, {number(), {number(), 0}, number(), number(), value});
  }
}

}  // namespace
}  // namespace conclave::kv
