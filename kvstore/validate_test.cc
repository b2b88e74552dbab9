// The checks at the entrance, rule by rule (etcd-v3-behaviour.md sections 3.2-3.6 and 4).

#include "kvstore/validate.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "kvstore/errors.h"
#include "kvstore/testing/random_requests.h"

namespace conclave::kv {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Operations = std::vector<RequestOp>;

RequestOp Put(const std::string& key) {
  RequestOp op;
  op.mutable_request_put()->set_key(key);
  return op;
}

RequestOp Get(const std::string& key) {
  RequestOp op;
  op.mutable_request_range()->set_key(key);
  return op;
}

RequestOp Delete(const std::string& key, const std::string& range_end = {}) {
  RequestOp op;
  op.mutable_request_delete_range()->set_key(key);
  op.mutable_request_delete_range()->set_range_end(range_end);
  return op;
}

TxnRequest Txn(const Operations& success, const Operations& failure = {}) {
  TxnRequest txn;
  for (const RequestOp& op : success) *txn.add_success() = op;
  for (const RequestOp& op : failure) *txn.add_failure() = op;
  return txn;
}

RequestOp Nested(const Operations& success, const Operations& failure = {}) {
  RequestOp op;
  *op.mutable_request_txn() = Txn(success, failure);
  return op;
}

absl::Status ValidateTxn(const TxnRequest& txn, size_t max_ops = 128) {
  return Validate(txn, KeysOf(txn), max_ops);
}

TEST(ValidateRange, NeedsAKeyAndKnownOrders) {
  RangeRequest range;
  EXPECT_EQ(Validate(range), ErrEmptyKey());
  range.set_key("a");
  EXPECT_EQ(Validate(range), absl::OkStatus());
  range.set_sort_order(static_cast<RangeRequest::SortOrder>(3));
  EXPECT_EQ(Validate(range), ErrInvalidSortOption());
  range.set_sort_order(RangeRequest::DESCEND);
  range.set_sort_target(static_cast<RangeRequest::SortTarget>(5));
  EXPECT_EQ(Validate(range), ErrInvalidSortOption());
}

TEST(ValidatePut, ChecksInEtcdsOrder) {
  etcdserverpb::PutRequest put;
  put.set_value("v");
  put.set_lease(1);
  put.set_ignore_value(true);
  put.set_ignore_lease(true);
  EXPECT_EQ(Validate(put), ErrEmptyKey());
  put.set_key("a");
  EXPECT_EQ(Validate(put), ErrValueProvided());
  put.clear_value();
  EXPECT_EQ(Validate(put), ErrLeaseProvided());
  put.clear_lease();
  EXPECT_EQ(Validate(put), absl::OkStatus());
}

TEST(ValidateDeleteRange, NeedsAKey) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_range_end("b");
  EXPECT_EQ(Validate(request), ErrEmptyKey());
  request.set_key("a");
  EXPECT_EQ(Validate(request), absl::OkStatus());
}

TEST(ValidateTxn, EveryOperationOfBothBranchesIsChecked) {
  EXPECT_EQ(ValidateTxn(TxnRequest()), absl::OkStatus());
  EXPECT_EQ(ValidateTxn(Txn({}, {Put("")})), ErrEmptyKey());
  EXPECT_EQ(ValidateTxn(Txn({Nested({}, {Get("")})})), ErrEmptyKey());
  EXPECT_EQ(ValidateTxn(Txn({RequestOp()})), ErrKeyNotFound());
  TxnRequest compare;
  compare.add_compare();
  EXPECT_EQ(ValidateTxn(compare), ErrEmptyKey());
}

TEST(ValidateTxn, TheLongestListCounts) {
  TxnRequest txn = Txn({Get("a"), Get("b")}, {Get("c")});
  EXPECT_EQ(ValidateTxn(txn, 2), absl::OkStatus());
  EXPECT_EQ(ValidateTxn(txn, 1), ErrTooManyOps());
  for (int i = 0; i < 3; ++i) txn.add_compare()->set_key("a");
  EXPECT_EQ(ValidateTxn(txn, 2), ErrTooManyOps());
}

TEST(ValidateTxn, ANestedTransactionHasWhatTheOuterOneLeaves) {
  const TxnRequest txn = Txn({Get("a"), Nested({Get("b"), Get("c")})});
  EXPECT_EQ(ValidateTxn(txn, 4), absl::OkStatus());
  EXPECT_EQ(ValidateTxn(txn, 3), ErrTooManyOps());
}

TEST(ValidateTxn, DuplicateKeys) {
  const std::string zero(1, '\0');
  const struct {
    std::string name;
    TxnRequest txn;
    bool duplicate;
  } cases[] = {
      {"put, put", Txn({Put("k"), Put("k")}), true},
      {"put, put elsewhere", Txn({Put("k"), Put("l")}), false},
      {"put, delete", Txn({Put("k"), Delete("k")}), true},
      {"put before the end of a delete", Txn({Delete("a", "c"), Put("b")}), true},
      {"put at the end of a delete", Txn({Delete("a", "c"), Put("c")}), false},
      {"delete, delete", Txn({Delete("a", "c"), Delete("b")}), false},
      {"get, put", Txn({Get("k"), Put("k"), Get("k")}), false},
      {"either branch", Txn({Put("k")}, {Put("k")}), false},
      {"both branches of one nested", Txn({Nested({Put("k")}, {Put("k")})}), false},
      {"delete in one, put in the other branch", Txn({Nested({Delete("k")}, {Put("k")})}), false},
      {"two nested", Txn({Nested({Put("k")}), Nested({}, {Put("k")})}), true},
      {"nested and outer", Txn({Nested({Put("k")}), Put("k")}), true},
      {"exclusive puts and outer", Txn({Nested({Put("k")}, {Put("k")}), Put("k")}), true},
      {"nested put, outer delete", Txn({Nested({Put("k")}), Delete("k")}), true},
      {"nested delete, outer put", Txn({Put("k"), Nested({Delete("k")})}), true},
      {"nested delete, later nested put", Txn({Nested({Delete("k")}), Nested({Put("k")})}), true},
      {"nested put, later nested delete", Txn({Nested({Put("k")}), Nested({Delete("k")})}), true},
      {"put, delete from key on", Txn({Put("k"), Delete("a", zero)}), true},
      {"put before what is deleted from key on", Txn({Put("a"), Delete("b", zero)}), false},
      {"put beside the second of two deletes", Txn({Delete("a"), Delete("b", "d"), Put("c")}),
       true},
      {"put between two deletes", Txn({Delete("a", "c"), Put("c"), Delete("d", "f")}), false},
      {"put in a branch, delete around it", Txn({Nested({}, {Nested({Put("k")})}), Delete("k")}),
       true},
      {"exclusive at a level further out",
       Txn({Nested({Nested({Put("k")})}, {Nested({Delete("k"), Put("j")})})}), false},
      {"one beside, one exclusive", Txn({Nested({Put("k")}, {Delete("k")}), Nested({Delete("k")})}),
       true},
      {"put, inverted delete", Txn({Put("b"), Delete("c", "a")}), false},
      {"only the failure branch", Txn({}, {Put("k"), Put("k")}), true},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(ValidateTxn(c.txn), c.duplicate ? ErrDuplicateKey() : absl::OkStatus()) << c.name;
  }
}

TEST(ReadOnlyTxn, HasRangesOnlyAndNoneNested) {
  EXPECT_TRUE(IsReadOnly(TxnRequest()));
  EXPECT_TRUE(IsReadOnly(Txn({Get("a")}, {Get("b")})));
  EXPECT_FALSE(IsReadOnly(Txn({}, {Put("a")})));
  EXPECT_FALSE(IsReadOnly(Txn({Delete("a")})));
  EXPECT_FALSE(IsReadOnly(Txn({Nested({Get("a")})})));
}

TEST(SerializableTxn, IsOneWhoseRangesAllAre) {
  RequestOp serializable = Get("a");
  serializable.mutable_request_range()->set_serializable(true);
  EXPECT_TRUE(IsSerializable(Txn({serializable})));
  EXPECT_TRUE(IsSerializable(Txn({}, {serializable})));
  EXPECT_FALSE(IsSerializable(Txn({serializable}, {Get("a")})));
}

TEST(SerializableTxn, IsNoneThatOnlyCompares) {
  TxnRequest txn;
  EXPECT_FALSE(IsSerializable(txn));
  txn.add_compare()->set_key("a");
  EXPECT_FALSE(IsSerializable(txn));
}

// What a naive look at every pair of operations says, of random transactions.
class DuplicatesByPairs {
 public:
  explicit DuplicatesByPairs(const TxnRequest& txn) : keys_(KeysOf(txn)) {}
  bool Any() const {
    for (size_t i = 0; i < keys_.uses.size(); ++i) {
      for (size_t k = 0; k < keys_.uses.size(); ++k) {
        if (i != k && Clash(keys_.uses[i], keys_.uses[k])) return true;
      }
    }
    return false;
  }

 private:
  bool Clash(const UsedKeys& put, const UsedKeys& other) const {
    if (put.use != KeyUse::kPut) return false;
    if (other.use != KeyUse::kPut && other.use != KeyUse::kDelete) return false;
    return other.span.Contains(put.span.begin) && !Exclude(put.branch, other.branch);
  }
  std::set<uint32_t> Around(uint32_t branch) const {
    std::set<uint32_t> around = {branch};
    for (; branch > 1; around.insert(branch)) branch = keys_.parents[branch / 2];
    return around;
  }
  bool Exclude(uint32_t a, uint32_t b) const {
    const std::set<uint32_t> around = Around(b);
    return std::ranges::any_of(Around(a),
                               [&](uint32_t branch) { return around.contains(branch ^ 1); });
  }

  const RequestKeys keys_;
};

TEST(ValidateTxn, FindsTheDuplicatesThatAreThere) {
  RandomRequests requests(7);
  int duplicates = 0;
  constexpr int kTransactions = 20'000;
  for (int i = 0; i < kTransactions; ++i) {
    const TxnRequest txn = requests.Txn(1, 5);
    const bool expected = DuplicatesByPairs(txn).Any();
    const absl::Status status = ValidateTxn(txn);
    if (status != ErrDuplicateKey() && !status.ok()) continue;
    ASSERT_EQ(status == ErrDuplicateKey(), expected) << txn.DebugString();
    duplicates += expected;
  }
  EXPECT_GT(duplicates, kTransactions / 20);
  EXPECT_LT(duplicates, kTransactions / 2);
}

TEST(SortBeforeLimit, GivesAnOrderToWhatIsSortedByDefault) {
  RangeRequest range;
  range.set_key("a");
  range.set_sort_target(RangeRequest::VERSION);
  EXPECT_FALSE(SortBeforeLimit(range));
  range.set_limit(1);
  TxnRequest txn = Txn({Put("k"), Nested({}, {Get("k")})});
  EXPECT_FALSE(SortBeforeLimit(txn));
  RangeRequest& inner =
      *txn.mutable_success(1)->mutable_request_txn()->mutable_failure(0)->mutable_request_range();
  inner = range;
  EXPECT_TRUE(SortBeforeLimit(range));
  EXPECT_EQ(range.sort_order(), RangeRequest::ASCEND);
  EXPECT_TRUE(SortBeforeLimit(txn));
  EXPECT_EQ(inner.sort_order(), RangeRequest::ASCEND);
  EXPECT_FALSE(SortBeforeLimit(txn));
}

TEST(SpaceFor, IsThatOfTheBranchThatTakesMore) {
  etcdserverpb::PutRequest put;
  put.set_key("key");
  put.set_value("value");
  EXPECT_EQ(SpaceFor(put), 264u);
  const uint64_t one = SpaceFor(Txn({Put("k")}));
  EXPECT_GE(one, 257u);
  EXPECT_EQ(SpaceFor(Txn({Put("k"), Put("l")}, {Put("m")})), 2 * one);
  EXPECT_EQ(SpaceFor(Txn({}, {Nested({Put("k")}, {Put("l"), Put("m")}), Put("n")})), 3 * one);
  EXPECT_EQ(SpaceFor(Txn({Get("k"), Delete("l")}, {Nested({Delete("m")})})), 0u);
}

}  // namespace
}  // namespace conclave::kv
