// A transaction that reads much, and the state that it reads, as they were when this was made: for
// another lane. Made on the apply lane, between drains; the engine must outlive it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/read_allowance.h"
#include "kvstore/mvcc/txn.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

class TxnView {
 public:
  TxnView(const KeySpace& keys, const etcdserverpb::TxnRequest& request);

  // As ReadTxn.
  absl::Status Read(ReadAllowance& allowance, etcdserverpb::TxnResponse* response) const;
  const etcdserverpb::TxnRequest& request() const { return request_; }

 private:
  // The range of a KeySpan that is not single.
  using Span = std::pair<std::string, std::string>;

  const etcdserverpb::TxnRequest request_;
  const TxnRevisions revisions_;
  // Of ranges that may have to be counted.
  std::map<Span, KeyTotals::Parts> parts_;
  const std::shared_ptr<CountCache> past_counts_;
  const std::unique_ptr<EngineView> view_;
};

}  // namespace conclave::kv
