// Transactions and deletes that read much: answered whole out of the budget of memory, or refused;
// those that write before they are in the log.
#include "server/api/kv/txn_reply.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;
using ::testing::HasSubstr;

constexpr char kTxn[] = "/etcdserverpb.KV/Txn";
constexpr char kDeleteRange[] = "/etcdserverpb.KV/DeleteRange";

RangeRequest& AddGetOfAll(TxnRequest& txn) {
  RangeRequest& get = *txn.add_success()->mutable_request_range();
  get.set_key("1");
  get.set_range_end("2");
  return get;
}

RequestOp Put(const std::string& key) {
  RequestOp op;
  op.mutable_request_put()->set_key(key);
  return op;
}

ApiOptions SmallBudget() {
  ApiOptions options;
  options.ranges.budget.bytes = 12 << 20;
  return options;
}

std::string TextOf(const absl::Status& status) { return std::string(status.message()); }

// One member with 1.3 MB in 5,000 keys.
class TxnReplyTest : public ::testing::Test {
 protected:
  TxnReplyTest() : api_(1, SmallBudget()) { api_.PutMany(5000, 250); }
  kv::Store& store() { return api_.cluster().store(0); }
  void ExpectNothingReserved() {
    api_.Run(Seconds(1));
    EXPECT_EQ(api_.member(0).reply_budget().stats().bytes, 0u);
  }

  TestApi api_;
};

TEST_F(TxnReplyTest, ALongOneThatReadsIsAnsweredWhole) {
  TxnRequest txn;
  for (int i = 0; i < 3; ++i) AddGetOfAll(txn);
  const auto call = api_.Start(0, kTxn, txn.SerializeAsString());
  api_.Run(Seconds(1));
  ASSERT_EQ(call->status(), absl::OkStatus());
  EXPECT_GT(api_.member(0).reply_budget().stats().bytes, 3'500'000u) << "until it is sent";
  const TxnResponse answer = call->TakeSent<TxnResponse>()[0];
  ExpectHeader(api_, answer.header(), store().revision());
  ASSERT_EQ(answer.responses_size(), 3);
  for (const auto& op : answer.responses()) EXPECT_EQ(op.response_range().kvs_size(), 5000);
  EXPECT_EQ(store().Stats().counts.ranges, 3u);
  call->Close();
  ExpectNothingReserved();
}

TEST_F(TxnReplyTest, OneThatTakesMoreThanTheBudgetIsRefused) {
  TxnRequest txn;
  for (int i = 0; i < 20; ++i) AddGetOfAll(txn);
  const absl::Status refused = api_.StatusOf(kTxn, txn);
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(TextOf(refused), HasSubstr("exceeds 12582912 bytes"));
}

TEST_F(TxnReplyTest, ManyComparedKeysHoldUpNobody) {
  TxnRequest txn;
  for (int i = 0; i < 100; ++i) {
    Compare& compare = *txn.add_compare();
    compare.set_key("1");
    compare.set_range_end("2");
    compare.set_result(Compare::GREATER);
  }
  const auto read = api_.Ask<TxnResponse>(kTxn, txn);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_TRUE(read->succeeded());

  const uint64_t applied = store().applied_index();
  *txn.add_success() = Put("0");
  const absl::Status refused = api_.StatusOf(kTxn, txn);
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(TextOf(refused), HasSubstr("more than 100000 keys"));
  EXPECT_EQ(store().applied_index(), applied) << "it is in the log";
  // The first key decides.
  txn.mutable_compare(0)->set_result(Compare::EQUAL);
  EXPECT_FALSE(api_.Ask<TxnResponse>(kTxn, txn)->succeeded());
}

TEST_F(TxnReplyTest, AWriteThatReadsMuchIsCarriedOutIfThatIsNotTooMuch) {
  TxnRequest txn;
  *txn.add_success() = Put("100");
  AddGetOfAll(txn);
  const auto written = api_.Ask<TxnResponse>(kTxn, txn);
  ASSERT_TRUE(written.ok()) << written.status();
  ExpectHeader(api_, written->header(), store().revision());
  EXPECT_EQ(written->responses(1).response_range().kvs_size(), 5001) << "with what it has put";

  const uint64_t applied = store().applied_index();
  for (int i = 0; i < 20; ++i) AddGetOfAll(txn);
  EXPECT_EQ(api_.StatusOf(kTxn, txn).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(store().applied_index(), applied) << "it is in the log";
}

TEST_F(TxnReplyTest, ADeleteThatAnswersWithMuchIsMeasuredFirst) {
  DeleteRangeRequest request;
  request.set_key("1");
  request.set_range_end("2");
  request.set_prev_kv(true);
  const auto call = api_.Start(0, kDeleteRange, request.SerializeAsString());
  api_.Run(Seconds(1));
  ASSERT_EQ(call->status(), absl::OkStatus());
  const DeleteRangeResponse answer = call->TakeSent<DeleteRangeResponse>()[0];
  EXPECT_EQ(answer.prev_kvs_size(), 5000);
  EXPECT_EQ(answer.deleted(), 5000);
  call->Close();
  ExpectNothingReserved();

  api_.PutMany(5000, 1500);
  const int64_t revision = store().revision();
  EXPECT_EQ(api_.StatusOf(kDeleteRange, request).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(store().revision(), revision);
  request.set_prev_kv(false);
  EXPECT_EQ(api_.Ask<DeleteRangeResponse>(kDeleteRange, request)->deleted(), 5000);
}

TEST_F(TxnReplyTest, AnErrorOfTheStoreIsTheAnswer) {
  TxnRequest txn;
  AddGetOfAll(txn);
  AddGetOfAll(txn).set_revision(store().revision() + 5);
  EXPECT_EQ(api_.StatusOf(kTxn, txn).code(), absl::StatusCode::kOutOfRange);
  *txn.add_success() = Put("100");
  EXPECT_EQ(api_.StatusOf(kTxn, txn).code(), absl::StatusCode::kOutOfRange);
}

TEST_F(TxnReplyTest, AnEarlyEndGivesEverythingBack) {
  TxnRequest txn;
  for (int i = 0; i < 3; ++i) AddGetOfAll(txn);
  for (const bool writes : {false, true}) {
    if (writes) *txn.add_success() = Put("100");
    const auto call = api_.Start(0, kTxn, txn.SerializeAsString());
    call->Close();
    ExpectNothingReserved();
  }
}

TEST(MayReadMuch, GoesByWhatIsAskedFor) {
  TxnRequest txn;
  txn.add_compare()->set_key("a");
  txn.add_success()->mutable_request_range()->set_key("a");
  *txn.add_success() = Put("a");
  txn.add_success()->mutable_request_delete_range()->set_key("b");
  txn.mutable_success(2)->mutable_request_delete_range()->set_range_end("c");
  EXPECT_FALSE(MayReadMuch(kv::KeysOf(txn)));
  txn.mutable_success(2)->mutable_request_delete_range()->set_prev_kv(true);
  EXPECT_TRUE(MayReadMuch(kv::KeysOf(txn)));
  txn.mutable_success(2)->mutable_request_delete_range()->set_prev_kv(false);
  txn.mutable_compare(0)->set_range_end("b");
  EXPECT_TRUE(MayReadMuch(kv::KeysOf(txn)));
  txn.mutable_compare(0)->clear_range_end();
  for (int i = 0; i < 16; ++i) txn.add_failure()->mutable_request_range()->set_key("a");
  EXPECT_TRUE(MayReadMuch(kv::KeysOf(txn)));
}

}  // namespace
}  // namespace conclave::server
