// The seeded bugs of ranges in pieces, each with it and without it.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>

#include "base/with_seeded_bug.h"
#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeStreamResponse;

// The values of two keys that change together, read in two chunks with a change in between.
std::string ReadAcrossAChange() {
  ApiOptions options;
  options.ranges.first_chunk_keys = 1;
  TestApi api(1, options);
  const auto put_both = [&api](const std::string& value) {
    etcdserverpb::TxnRequest txn;
    for (const char* key : {"a", "b"}) {
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(key);
      put.set_value(value);
    }
    EXPECT_TRUE(api.StatusOf("/etcdserverpb.KV/Txn", txn).ok());
  };
  put_both("1");
  RangeRequest request;
  request.set_key("a");
  request.set_range_end("c");
  const auto call = api.Start(0, "/etcdserverpb.KV/RangeStream", request.SerializeAsString());
  call->BlockOutputAfterSend(10);
  api.Run(Seconds(1));
  EXPECT_EQ(call->sent().size(), 1u);
  put_both("2");
  call->UnblockOutput();
  api.Run(Seconds(1));
  std::string values;
  for (const auto& chunk : call->TakeSent<RangeStreamResponse>()) {
    for (const auto& kv : chunk.range_response().kvs()) values += kv.value();
  }
  return values;
}

TEST(RangeSeededBugsTest, RangeStreamNotPinned) {
  EXPECT_EQ(ReadAcrossAChange(), "11");
  const WithSeededBug bug(SeededBug::kRangeStreamNotPinned);
  EXPECT_EQ(ReadAcrossAChange(), "12");
}

// How many keys a range has in all, and how many different ones, of a store of 3,000 that is read
// in pieces, two at a time.
std::pair<int, size_t> ReadLongRange() {
  ApiOptions options;
  options.ranges.part_bytes = 10'000;
  TestApi api(1, options);
  api.PutMany(3'000, 50);
  RangeRequest request;
  request.set_key("1");
  request.set_range_end("2");
  request.set_min_create_revision(1);  // all of them; but how many bytes that is, is not known
  const auto whole = api.Ask<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", request);
  EXPECT_TRUE(whole.ok()) << whole.status();
  std::set<std::string> keys;
  for (const mvccpb::KeyValue& kv : whole->kvs()) keys.insert(kv.key());
  return {whole->kvs_size(), keys.size()};
}

TEST(RangeSeededBugsTest, FirstKeyReadTwice) {
  EXPECT_EQ(ReadLongRange(), (std::pair<int, size_t>(3'000, 3'000)));
  const WithSeededBug bug(SeededBug::kFirstKeyReadTwice);
  EXPECT_GT(ReadLongRange().first, 3'000);
}

// How a range ends whose client pauses amid the message while its revision is compacted.
absl::Status ReadAcrossACompaction() {
  ApiOptions options;
  options.ranges.whole_bytes_max = options.ranges.collected_bytes_max = 20'000;
  options.ranges.part_bytes = 3'000;
  TestApi api(1, options);
  api.PutMany(5'000, 250);
  RangeRequest request;
  request.set_key("1");
  request.set_range_end("2");
  const auto call = api.Start(0, "/etcdserverpb.KV/Range", request.SerializeAsString());
  call->BlockOutputAfterSend(100);
  api.Run(Seconds(11));
  EXPECT_GT(call->largest_part(), 0u);
  api.Compact(api.Put("104000", "changed"));
  call->UnblockOutput();
  api.Run(Seconds(20));
  return call->status().value_or(absl::UnknownError("it goes on"));
}

TEST(RangeSeededBugsTest, BegunRangeNotKept) {
  EXPECT_EQ(ReadAcrossACompaction(), absl::OkStatus());
  const WithSeededBug bug(SeededBug::kBegunRangeNotKept);
  EXPECT_EQ(ReadAcrossACompaction(), kv::ErrCompacted());
}

// Returns how a range ends whose view grows old, and whose revision is compacted, before its
// response begins. With `releases_views` the member then drops its views, as for a snapshot.
absl::Status ReadBeforeResponseBegins(bool names_revision, bool releases_views = false) {
  ApiOptions options;
  options.ranges.part_bytes = 500;
  options.ranges.view_age_max = Duration::zero();
  TestApi api(1, options);
  api.PutMany(5'000, 50);
  const int64_t revision = api.Put("last", "value");
  RangeRequest request;
  request.set_key("1");
  request.set_range_end("2");
  request.set_serializable(true);
  request.set_revision(names_revision ? revision : 0);
  request.set_min_create_revision(1);  // leaves the size of the response unknown
  Node& node = api.member(0).node();
  api.cluster().member(0).reads->set_after_task([&](size_t) {
    if (releases_views && node.store().compact_revision() > 0) node.long_reads().ReleaseViews();
  });
  const auto call = api.Start(0, "/etcdserverpb.KV/Range", request.SerializeAsString());
  etcdserverpb::PutRequest put;
  put.set_key("last");
  api.Start(0, "/etcdserverpb.KV/Put", put.SerializeAsString());
  api.Compact(revision + 1);
  api.Run(Seconds(20));
  api.cluster().member(0).reads->set_after_task(nullptr);
  if (call->status() == absl::OkStatus()) {
    const auto response = call->TakeSent<etcdserverpb::RangeResponse>()[0];
    EXPECT_EQ(response.header().revision(), revision);
    EXPECT_EQ(response.kvs_size(), 5'000);
  }
  return call->status().value_or(absl::UnknownError("it goes on"));
}

TEST(RangeSeededBugsTest, ARangeWithoutARevisionNeverFailsAsCompacted) {
  EXPECT_EQ(ReadBeforeResponseBegins(/*names_revision=*/false), absl::OkStatus());
  EXPECT_EQ(ReadBeforeResponseBegins(/*names_revision=*/false, /*releases_views=*/true).code(),
            absl::StatusCode::kUnavailable);
  EXPECT_EQ(ReadBeforeResponseBegins(/*names_revision=*/true), kv::ErrCompacted());
  const WithSeededBug bug(SeededBug::kLatestRangeCompacted);
  EXPECT_EQ(ReadBeforeResponseBegins(/*names_revision=*/false), kv::ErrCompacted());
}

}  // namespace
}  // namespace conclave::server
