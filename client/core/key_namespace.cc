#include "client/core/key_namespace.h"

#include <string_view>

#include "conclave/kv.h"

namespace conclave::core {
namespace {

// The smallest key, and the end of a range without an upper bound.
constexpr std::string_view kZeroKey("\0", 1);

}  // namespace

// An empty key stays empty, so that the store rejects it as it does without a namespace.
template <typename Message>
void KeyNamespace::AddToRange(Message& message) const {
  if (prefix_.empty() || message.key().empty()) return;
  message.mutable_key()->insert(0, prefix_);
  if (message.range_end() == kZeroKey) {
    message.set_range_end(Keys::Prefix(prefix_).end());
  } else if (!message.range_end().empty()) {
    message.mutable_range_end()->insert(0, prefix_);
  }
}

void KeyNamespace::AddTo(wire::RangeRequest& request) const { AddToRange(request); }
void KeyNamespace::AddTo(wire::DeleteRangeRequest& request) const { AddToRange(request); }

void KeyNamespace::AddTo(wire::PutRequest& request) const {
  if (!request.key().empty()) request.mutable_key()->insert(0, prefix_);
}

void KeyNamespace::AddTo(wire::RequestOp& op) const {
  if (op.has_request_range()) AddTo(*op.mutable_request_range());
  if (op.has_request_put()) AddTo(*op.mutable_request_put());
  if (op.has_request_delete_range()) AddTo(*op.mutable_request_delete_range());
  if (op.has_request_txn()) AddTo(*op.mutable_request_txn());
}

void KeyNamespace::AddTo(wire::TxnRequest& request) const {
  for (wire::Compare& compare : *request.mutable_compare()) AddToRange(compare);
  for (wire::RequestOp& op : *request.mutable_success()) AddTo(op);
  for (wire::RequestOp& op : *request.mutable_failure()) AddTo(op);
}

void KeyNamespace::AddTo(wire::WatchCreateRequest& request) const {
  // A watch takes an empty key for the smallest key, which is outside the namespace.
  if (request.key().empty()) request.set_key(std::string(kZeroKey));
  AddToRange(request);
}

void KeyNamespace::RemoveFrom(wire::KeyValue& pair) const {
  pair.mutable_key()->erase(0, prefix_.size());
}

void KeyNamespace::RemoveFrom(wire::RangeResponse& response) const {
  for (wire::KeyValue& pair : *response.mutable_kvs()) RemoveFrom(pair);
}

void KeyNamespace::RemoveFrom(wire::PutResponse& response) const {
  if (response.has_prev_kv()) RemoveFrom(*response.mutable_prev_kv());
}

void KeyNamespace::RemoveFrom(wire::DeleteRangeResponse& response) const {
  for (wire::KeyValue& pair : *response.mutable_prev_kvs()) RemoveFrom(pair);
}

void KeyNamespace::RemoveFrom(wire::TxnResponse& response) const {
  for (wire::ResponseOp& op : *response.mutable_responses()) {
    if (op.has_response_range()) RemoveFrom(*op.mutable_response_range());
    if (op.has_response_put()) RemoveFrom(*op.mutable_response_put());
    if (op.has_response_delete_range()) RemoveFrom(*op.mutable_response_delete_range());
    if (op.has_response_txn()) RemoveFrom(*op.mutable_response_txn());
  }
}

void KeyNamespace::RemoveFrom(wire::WatchResponse& response) const {
  for (wire::Event& event : *response.mutable_events()) {
    RemoveFrom(*event.mutable_kv());
    if (event.has_prev_kv()) RemoveFrom(*event.mutable_prev_kv());
  }
}

void KeyNamespace::RemoveFrom(wire::LeaseTimeToLiveResponse& response) const {
  google::protobuf::RepeatedPtrField<std::string> all;
  all.Swap(response.mutable_keys());
  for (const std::string& key : all) {
    if (key.starts_with(prefix_)) response.add_keys(key.substr(prefix_.size()));
  }
}

}  // namespace conclave::core
