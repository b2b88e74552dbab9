// The message of a client's request: parsed, and judged before it may reach the log.
#include <string>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/request_identity.h"
#include "kvstore/validate.h"

namespace conclave::fuzz::client_request {
namespace {

constexpr size_t kOperationsMax = 128;  // --max-txn-ops

absl::Status Judge(const etcdserverpb::TxnRequest& request) {
  kv::IsReadOnly(request);
  kv::IsSerializable(request);
  kv::SpaceFor(request);
  return kv::Validate(request, kv::KeysOf(request), kOperationsMax);
}
absl::Status Judge(const etcdserverpb::PutRequest& request) {
  kv::SpaceFor(request);
  return kv::Validate(request);
}
template <typename Request>
absl::Status Judge(const Request& request) {
  return kv::Validate(request);
}

// What is replicated is not always what the client sent, but its fields encoded again: members must
// read the same request from that.
template <typename Request>
void JudgeTwice(std::string_view bytes) {
  Request request, again;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  CHECK(again.ParseFromString(request.SerializeAsString()));
  CHECK(Judge(request) == Judge(again));
}

void Run(std::string_view input) {
  kv::IsRequestId(input);
  kv::FingerprintOf(input);
  switch (TakeByte(&input) % 4) {
    case 0:
      return JudgeTwice<etcdserverpb::RangeRequest>(input);
    case 1:
      return JudgeTwice<etcdserverpb::PutRequest>(input);
    case 2:
      return JudgeTwice<etcdserverpb::DeleteRangeRequest>(input);
    case 3:
      return JudgeTwice<etcdserverpb::TxnRequest>(input);
  }
}

std::vector<std::string> Seeds() {
  etcdserverpb::RangeRequest range;
  range.set_key("a");
  range.set_range_end("b");
  range.set_limit(3);
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("v");
  put.set_lease(7);
  etcdserverpb::DeleteRangeRequest erase;
  erase.set_key("a");
  erase.set_range_end(std::string(1, '\0'));
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key("a");
  compare.set_target(etcdserverpb::Compare::VERSION);
  compare.set_version(1);
  *txn.add_success()->mutable_request_put() = put;
  *txn.add_success()->mutable_request_range() = range;
  *txn.add_failure()->mutable_request_delete_range() = erase;
  etcdserverpb::TxnRequest nested;
  *nested.add_success()->mutable_request_txn() = txn;
  const auto seed = [](char kind, const google::protobuf::MessageLite& request) {
    return kind + request.SerializeAsString();
  };
  return {seed('\0', range), seed('\1', put), seed('\2', erase), seed('\3', txn),
          seed('\3', nested)};
}

const AddTarget added({.name = "client_request", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::client_request
