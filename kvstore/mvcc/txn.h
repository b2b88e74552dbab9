// Transactions: which branches are taken, whether they can be carried out, and carrying them out as
// one revision (etcd-v3-behaviour.md section 3.6). Called by Store; apply lane.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/mvcc/read_allowance.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

// A validated transaction, to be carried out on a state that does not change between the two steps.
class PreparedTxn {
 public:
  // `request` must outlive it.
  explicit PreparedTxn(const etcdserverpb::TxnRequest* request) : request_(request) {}
  // Decides which branches are taken and looks up what Apply will, as far as that is single keys.
  // Errors, of the taken branches: future revision, compacted, lease not found, key not found.
  absl::Status Prepare(const KeySpace& keys, const Lessor& lessor);
  // After Prepare, returns those of the transaction's `keys` that are in the taken branches.
  RequestKeys Taken(RequestKeys keys) const;
  // After a Prepare that was OK. `response` may be null. If it uses up the allowance, only its
  // header is right; all is written nevertheless.
  void Apply(KeySpace* keys, Lessor* lessor, ReadAllowance& allowance,
             etcdserverpb::TxnResponse* response) const;

 private:
  const etcdserverpb::TxnRequest* const request_;
  std::vector<bool> path_;
};

struct TxnRevisions {
  int64_t newest = 0;
  int64_t compacted = -1;
};

// Reads what a transaction reads, of a state that is between drains, and writes nothing. Of one
// that has nothing to write (IsReadOnly of validate.h) that is the answer. Of others it tells what
// the answer would take up. `source` has an allowance; once that is used up, it is nothing whole.
// Errors: future revision, compacted.
absl::Status ReadTxn(const RangeSource& source, const TxnRevisions& revisions,
                     const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response);

}  // namespace conclave::kv
