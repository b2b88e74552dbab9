#include "kvstore/mvcc/request_keys.h"

namespace conclave::kv {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

UsedKeys UseOf(const RangeRequest& request, uint32_t branch) {
  return {.span = KeySpan::Of(request.key(), request.range_end()),
          .use = KeyUse::kGet,
          .branch = branch,
          .get = &request,
          .values = ValuesFor(request)};
}

UsedKeys UseOf(const PutRequest& request, uint32_t branch) {
  return {.span = KeySpan::Of(request.key(), {}),
          .use = KeyUse::kPut,
          .previous = request.prev_kv(),
          .branch = branch,
          .lease = request.lease(),
          .values = ValuesFor(request)};
}

UsedKeys UseOf(const DeleteRangeRequest& request, uint32_t branch) {
  return {.span = KeySpan::Of(request.key(), request.range_end()),
          .use = KeyUse::kDelete,
          .previous = request.prev_kv(),
          .branch = branch,
          .values = ValuesFor(request)};
}

template <typename Request>
RequestKeys KeysOfOne(const Request& request) {
  return {.uses = {UseOf(request, 0)}, .parents = {0}};
}

// Adds a transaction that stands in the branch `parent`.
void AddTxn(const TxnRequest& request, uint32_t parent, RequestKeys& keys) {
  const auto success = static_cast<uint32_t>(2 * keys.parents.size());
  keys.parents.push_back(parent);
  for (const Compare& compare : request.compare()) {
    keys.uses.push_back({.span = KeySpan::Of(compare.key(), compare.range_end()),
                         .use = KeyUse::kCompare,
                         .branch = parent,
                         .values = ValuesFor(compare)});
  }
  uint32_t branch = success;
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const RequestOp& op : *operations) {
      if (op.has_request_range()) keys.uses.push_back(UseOf(op.request_range(), branch));
      if (op.has_request_put()) keys.uses.push_back(UseOf(op.request_put(), branch));
      if (op.has_request_delete_range()) {
        keys.uses.push_back(UseOf(op.request_delete_range(), branch));
      }
      if (op.has_request_txn()) AddTxn(op.request_txn(), branch, keys);
    }
    ++branch;
  }
}

Values ReadIf(bool needed) { return needed ? Values::kRead : Values::kMayOmit; }

}  // namespace

Values ValuesFor(const RangeRequest& request) {
  const bool sorted_by_value = request.sort_target() == RangeRequest::VALUE;
  return ReadIf(!request.count_only() && (!request.keys_only() || sorted_by_value));
}
Values ValuesFor(const PutRequest& request) {
  return ReadIf(request.prev_kv() || request.ignore_value());
}
Values ValuesFor(const DeleteRangeRequest& request) { return ReadIf(request.prev_kv()); }
Values ValuesFor(const Compare& compare) { return ReadIf(compare.target() == Compare::VALUE); }

RequestKeys KeysOf(const RangeRequest& request) { return KeysOfOne(request); }
RequestKeys KeysOf(const PutRequest& request) { return KeysOfOne(request); }
RequestKeys KeysOf(const DeleteRangeRequest& request) { return KeysOfOne(request); }

[[gnu::flatten]] RequestKeys KeysOf(const TxnRequest& request) {
  RequestKeys keys;
  AddTxn(request, 0, keys);
  return keys;
}

}  // namespace conclave::kv
