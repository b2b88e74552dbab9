#include "server/limits/request_elements.h"

#include <gtest/gtest.h>

#include <string>

#include "kvstore/errors.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

using etcdserverpb::PutRequest;
using etcdserverpb::TxnRequest;

// Returns a length-delimited field, also if it is empty.
std::string WireField(int number, const std::string& value = "") {
  std::string field(1, static_cast<char>(number << 3 | 2));
  kv::AppendVarint(value.size(), field);
  return field + value;
}

std::string Times(size_t count, const std::string& bytes) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += bytes;
  return all;
}

// Returns a transaction whose only operation is the transaction `inner`.
std::string InTxn(const std::string& inner) { return WireField(2, WireField(4, inner)); }

template <typename Request>
absl::Status CountOf(const std::string& bytes, size_t max_txn_ops = 128) {
  return CheckElementCount(Request::default_instance(), bytes, max_txn_ops);
}

TEST(RequestElementsTest, EachListOfATransactionMayHaveMaxTxnOpsEntries) {
  const std::string key(100, 'k');
  const std::string put = WireField(2, WireField(1, key));
  const std::string full = Times(128, WireField(1, WireField(3, key))) +
                           Times(128, WireField(2, put)) + Times(128, WireField(3, put));
  EXPECT_EQ(CountOf<TxnRequest>(full), absl::OkStatus());
  for (const int list : {1, 2, 3}) {
    EXPECT_EQ(CountOf<TxnRequest>(full + WireField(list)), kv::ErrTooManyOps()) << list;
    EXPECT_EQ(CountOf<TxnRequest>(InTxn(InTxn(full + WireField(list)))), kv::ErrTooManyOps());
  }
}

TEST(RequestElementsTest, AcceptsTheLargestTransactionOfTwoLevels) {
  const std::string op = WireField(2, WireField(1, "k") + WireField(2, "v"));
  const std::string inner = Times(64, WireField(1, WireField(3, "k"))) +
                            Times(64, WireField(2, op)) + Times(64, WireField(3, op));
  const std::string nested = WireField(4, inner);
  EXPECT_EQ(CountOf<TxnRequest>(Times(64, WireField(2, nested) + WireField(3, nested))),
            absl::OkStatus());
}

TEST(RequestElementsTest, RejectsAHugeTreeOfSmallTransactions) {
  std::string tree;
  for (int level = 0; level < 4; ++level) tree = Times(16, InTxn(tree));
  EXPECT_EQ(CountOf<TxnRequest>(tree), kv::ErrTooManyOps());
  EXPECT_EQ(CountOf<TxnRequest>(tree, 1024), absl::OkStatus());
  EXPECT_EQ(CountOf<TxnRequest>(tree, size_t{1} << 63), absl::OkStatus());
}

TEST(RequestElementsTest, CountsMessagesThatTheParserMerges) {
  const std::string op = Times(1000, WireField(4, Times(100, WireField(1))));
  EXPECT_EQ(CountOf<TxnRequest>(WireField(2, op)), kv::ErrTooManyOps());
}

TEST(RequestElementsTest, CountsTheContentOfATruncatedMessage) {
  std::string bytes = InTxn(Times(100'000, WireField(1)));
  bytes.pop_back();
  EXPECT_EQ(CountOf<TxnRequest>(bytes), kv::ErrTooManyOps());
}

TEST(RequestElementsTest, OtherRequestsMayHave65536Elements) {
  EXPECT_EQ(CountOf<etcdserverpb::MemberAddRequest>(Times(65'536, WireField(1))), absl::OkStatus());
  EXPECT_EQ(CountOf<etcdserverpb::MemberAddRequest>(Times(65'537, WireField(1))),
            kv::ErrRequestTooLarge());
  const std::string filters = WireField(1, WireField(5, std::string(100'000, '\1')));
  EXPECT_EQ(CountOf<etcdserverpb::WatchRequest>(filters), kv::ErrRequestTooLarge());
}

TEST(RequestElementsTest, CountsUnknownFieldsGroupsAndRepetitions) {
  const std::string unknown = Times(100'000, WireField(15));
  constexpr char kStartGroup = 15 << 3 | 3;
  constexpr char kEndGroup = 15 << 3 | 4;
  for (const std::string& bytes :
       {unknown, kStartGroup + unknown + kEndGroup, Times(100'000, WireField(1, "k"))}) {
    EXPECT_EQ(CountOf<PutRequest>(bytes), kv::ErrRequestTooLarge());
  }
  EXPECT_EQ(CountOf<PutRequest>(WireField(2, unknown)), absl::OkStatus()) << "a value is opaque";
}

TEST(RequestElementsTest, LeavesMalformedAndTooDeepRequestsToTheParser) {
  EXPECT_EQ(CountOf<TxnRequest>(std::string(10'000, '\xff')), absl::OkStatus());
  std::string deep;
  for (int level = 0; level < 2000; ++level) deep = InTxn(deep);
  EXPECT_EQ(CountOf<TxnRequest>(deep), absl::OkStatus());
}

}  // namespace
}  // namespace conclave::server
