// Which keys a request reads and writes, the transactions inside it included: one walk over the
// message for everybody who has to know, be it to find keys that are written twice, to look up in
// time what is on the disk, or to judge what the request costs or may do. Pure; any lane.
#pragma once

#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

enum class KeyUse : uint8_t { kCompare, kGet, kPut, kDelete };

// The keys of one comparison or operation. Points into the request.
struct UsedKeys {
  KeySpan span;
  KeyUse use = KeyUse::kGet;
  bool previous = false;  // of a put or delete: the answer has the pairs that were there before
  uint32_t branch = 0;    // in which it stands, see RequestKeys
  const etcdserverpb::RangeRequest* get = nullptr;  // of a get
  int64_t lease = 0;                                // of a put: that the key is attached to
  Values values = Values::kRead;                    // see ValuesFor
};

struct RequestKeys {
  // In the order of the request, the success branch of a transaction before the other one.
  absl::InlinedVector<UsedKeys, 4> uses;  // most have no more
  // The transactions are numbered as they are met. The n-th has the branches 2n, taken if its
  // comparisons hold, and 2n + 1, of which one is carried out. It stands in the branch parents[n],
  // and so do its comparisons; the outermost one has the number 0 and stands in branch 0, itself.
  absl::InlinedVector<uint32_t, 1> parents;
};

// Return Values::kRead if the request needs the present values of its keys.
Values ValuesFor(const etcdserverpb::RangeRequest& request);
Values ValuesFor(const etcdserverpb::PutRequest& request);
Values ValuesFor(const etcdserverpb::DeleteRangeRequest& request);
Values ValuesFor(const etcdserverpb::Compare& compare);

// For a request that is no transaction, everything is in branch 0.
RequestKeys KeysOf(const etcdserverpb::RangeRequest& request);
RequestKeys KeysOf(const etcdserverpb::PutRequest& request);
RequestKeys KeysOf(const etcdserverpb::DeleteRangeRequest& request);
RequestKeys KeysOf(const etcdserverpb::TxnRequest& request);

}  // namespace conclave::kv
