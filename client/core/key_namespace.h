// Applies a client's Namespace (conclave/client.h) to the store's messages: adds the prefix to the
// keys of requests and removes it from the keys of responses. Any thread.
#pragma once

#include <string>
#include <utility>

#include "client/proto/rpc.pb.h"

namespace conclave::core {

class KeyNamespace {
 public:
  explicit KeyNamespace(std::string prefix) : prefix_(std::move(prefix)) {}

  const std::string& prefix() const { return prefix_; }

  void AddTo(wire::RangeRequest& request) const;
  void AddTo(wire::PutRequest& request) const;
  void AddTo(wire::DeleteRangeRequest& request) const;
  void AddTo(wire::TxnRequest& request) const;
  void AddTo(wire::WatchCreateRequest& request) const;

  void RemoveFrom(wire::RangeResponse& response) const;
  void RemoveFrom(wire::PutResponse& response) const;
  void RemoveFrom(wire::DeleteRangeResponse& response) const;
  void RemoveFrom(wire::TxnResponse& response) const;
  void RemoveFrom(wire::WatchResponse& response) const;
  // Also drops the keys that are outside the namespace.
  void RemoveFrom(wire::LeaseTimeToLiveResponse& response) const;

 private:
  template <typename Message>
  void AddToRange(Message& message) const;
  void AddTo(wire::RequestOp& op) const;
  void RemoveFrom(wire::KeyValue& pair) const;

  const std::string prefix_;
};

}  // namespace conclave::core
