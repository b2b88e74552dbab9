// Transactions read without being carried out: at once if that is little, else in a view, and as
// far as an allowance goes.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "kvstore/errors.h"
#include "kvstore/testing/random_requests.h"
#include "kvstore/testing/test_store.h"
#include "kvstore/validate.h"

namespace conclave::kv {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

const std::string kZero(1, '\0');

RangeRequest& AddGet(TxnRequest& txn, const std::string& key, const std::string& end = {}) {
  RangeRequest& get = *txn.add_success()->mutable_request_range();
  get.set_key(key);
  get.set_range_end(end);
  return get;
}

class TxnReadTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  TxnReadTest() : store_(GetParam(), Options()) {}
  static StoreOptions Options() {
    StoreOptions options;
    options.long_txn_keys = 700;
    options.long_txn_bytes = 100'000;
    return options;
  }

  void PutMany(int keys, size_t bytes) {
    for (int i = 0; i < keys; ++i) {
      ASSERT_TRUE(store_.Put("k" + std::to_string(10'000 + i), std::string(bytes, 'v')).ok());
    }
  }
  bool IsShort(const TxnRequest& txn) {
    TxnResponse response;
    const absl::StatusOr<bool> is_short = store_->ReadTxnIfShort(txn, &response);
    EXPECT_TRUE(is_short.ok()) << is_short.status();
    return is_short.value_or(false);
  }
  // Whether the allowance was enough, and what was read if so.
  bool ReadBehind(const TxnRequest& txn, ReadAllowance allowance, TxnResponse* response = nullptr) {
    TxnResponse unused;
    EXPECT_TRUE(store_->PrepareTxn(txn)(allowance, response == nullptr ? &unused : response).ok());
    return !allowance.spent();
  }

  TestStore store_;
};

INSTANTIATE_TEST_SUITE_P(Engines, TxnReadTest,
                         ::testing::Values(EngineKind::kMemory, EngineKind::kLevelDb), EngineName);

TEST_P(TxnReadTest, AtOnceAndInAViewIsTheSame) {
  StoreOptions options;
  options.long_txn_keys = 1'000'000;
  TestStore store(GetParam(), options);
  RandomRequests requests(11);
  int answered = 0;
  for (int round = 0; round < 4000; ++round) {
    store.Run(CommandKind::kPut, requests.Put());
    if (requests.random().OneIn(4)) store.Run(CommandKind::kDeleteRange, requests.DeleteRange());
    const TxnRequest txn = requests.Txn(0, store->revision());
    if (!Validate(txn, KeysOf(txn), 128).ok()) continue;
    TxnResponse at_once;
    TxnResponse in_view;
    const absl::StatusOr<bool> is_short = store->ReadTxnIfShort(txn, &at_once);
    ReadAllowance unbounded;
    ASSERT_EQ(store->PrepareTxn(txn)(unbounded, &in_view), is_short.status());
    if (!is_short.ok()) continue;
    ASSERT_TRUE(*is_short);
    ASSERT_EQ(at_once.DebugString(), in_view.DebugString()) << txn.DebugString();
    if (!IsReadOnly(txn)) continue;
    ++answered;
    const ApplyResult applied = store.Run(CommandKind::kTxn, txn);
    EXPECT_EQ(std::get<TxnResponse>(applied.response).DebugString(), at_once.DebugString());
  }
  EXPECT_GT(answered, 100);
}

TEST_P(TxnReadTest, ManyKeysAreNotReadAtOnce) {
  PutMany(300, 1);
  TxnRequest gets;
  for (int i = 0; i < 2; ++i) AddGet(gets, "k", "l");
  EXPECT_TRUE(IsShort(gets));
  AddGet(gets, "k", "l");
  EXPECT_FALSE(IsShort(gets));
  EXPECT_TRUE(ReadBehind(gets, ReadAllowance::OfMemory(1 << 20, 900)));
  EXPECT_FALSE(ReadBehind(gets, ReadAllowance::OfMemory(1 << 20, 899)));

  TxnRequest compares;
  for (int i = 0; i < 3; ++i) {
    Compare& compare = *compares.add_compare();
    compare.set_key("k");
    compare.set_range_end("l");
    compare.set_result(Compare::GREATER);
  }
  EXPECT_FALSE(IsShort(compares));
  TxnResponse response;
  EXPECT_TRUE(ReadBehind(compares, ReadAllowance::OfMemory(1 << 20, 900), &response));
  EXPECT_TRUE(response.succeeded());
  // The first key decides.
  compares.mutable_compare(0)->set_result(Compare::EQUAL);
  EXPECT_TRUE(IsShort(compares));
}

TEST_P(TxnReadTest, ManyBytesAreNotReadAtOnce) {
  PutMany(20, 6000);
  TxnRequest singles;
  for (int i = 0; i < 20; ++i) AddGet(singles, "k" + std::to_string(10'000 + i));
  EXPECT_FALSE(IsShort(singles));
  TxnRequest range;
  AddGet(range, "k", kZero);
  EXPECT_FALSE(IsShort(range));
  range.mutable_success(0)->mutable_request_range()->set_limit(5);
  EXPECT_TRUE(IsShort(range));
  range.mutable_success(0)->mutable_request_range()->clear_limit();
  range.mutable_success(0)->mutable_request_range()->set_keys_only(true);
  EXPECT_TRUE(IsShort(range));
  // Of a write, what it would answer with counts.
  TxnRequest removal;
  removal.add_success()->mutable_request_delete_range()->set_key("k");
  removal.mutable_success(0)->mutable_request_delete_range()->set_range_end("l");
  EXPECT_TRUE(IsShort(removal));
  removal.mutable_success(0)->mutable_request_delete_range()->set_prev_kv(true);
  EXPECT_FALSE(IsShort(removal));
}

TEST_P(TxnReadTest, CountsAreOfTheView) {
  PutMany(900, 1);
  TxnRequest txn;
  AddGet(txn, "k", "l").set_count_only(true);
  AddGet(txn, "k10100", "k10700").set_limit(2);
  TxnWork work = store_->PrepareTxn(txn);
  ASSERT_EQ(store_.Delete("k", "l"), 900);
  ReadAllowance allowance;
  TxnResponse response;
  ASSERT_TRUE(work(allowance, &response).ok());
  EXPECT_EQ(response.responses(0).response_range().count(), 900);
  EXPECT_EQ(response.responses(1).response_range().count(), 600);
  EXPECT_EQ(response.responses(1).response_range().kvs_size(), 2);
  EXPECT_TRUE(response.responses(1).response_range().more());
}

// Once, however often it was tried.
TEST_P(TxnReadTest, RangesAreCountedWhenTheyAreAnswered) {
  using Counts = std::pair<uint64_t, uint64_t>;
  const auto counts = [this] {
    const OperationCounts now = store_->Stats().counts;
    return Counts(now.ranges, now.txns);
  };
  PutMany(300, 1);
  TxnRequest txn;
  for (int i = 0; i < 2; ++i) AddGet(txn, "k", "l");
  EXPECT_TRUE(IsShort(txn));
  EXPECT_EQ(counts(), Counts(2, 1));

  AddGet(txn, "k", "l");
  EXPECT_FALSE(IsShort(txn));
  EXPECT_FALSE(ReadBehind(txn, ReadAllowance::OfMemory(1 << 20, 899)));
  EXPECT_EQ(counts(), Counts(2, 1)) << "no answer yet";
  EXPECT_TRUE(ReadBehind(txn, ReadAllowance::OfMemory(1 << 20, 900)));
  EXPECT_EQ(counts(), Counts(5, 2));

  txn.add_success()->mutable_request_delete_range()->set_key("a");
  EXPECT_TRUE(ReadBehind(txn, ReadAllowance::OfMemory(1 << 20, 2000)));
  EXPECT_EQ(counts(), Counts(5, 2)) << "a write, which is yet to be applied";
}

// What is sorted and then cut off takes no more memory than what is left of it, some times over.
TEST_P(TxnReadTest, TheFirstOfManyNeedLittle) {
  PutMany(3000, 1000);
  for (const int64_t limit : {1, 700, 2999}) {
    TxnRequest txn;
    RangeRequest& get = AddGet(txn, "k", "l");
    get.set_sort_target(RangeRequest::MOD);
    get.set_sort_order(RangeRequest::DESCEND);
    get.set_limit(limit);
    TxnResponse response;
    const auto memory = static_cast<size_t>(2 * 1200 * std::max<int64_t>(1100, 2 * limit + 4));
    ASSERT_TRUE(ReadBehind(txn, ReadAllowance::OfMemory(memory), &response)) << limit;
    const etcdserverpb::RangeResponse& range = response.responses(0).response_range();
    EXPECT_EQ(range.count(), 3000);
    EXPECT_TRUE(range.more());
    ASSERT_EQ(range.kvs_size(), limit);
    for (int i = 0; i < limit; ++i) {
      ASSERT_EQ(range.kvs(i).key(), "k" + std::to_string(12'999 - i));
    }
  }
}

}  // namespace
}  // namespace conclave::kv
