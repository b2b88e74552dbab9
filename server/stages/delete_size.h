// Estimates what a range delete removes, so that a member can reject one that does not fit on its
// disk or in its memory before it enters the log. Never waits for the disk. On the main event loop.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/store.h"

namespace conclave::server {

struct DeleteSize {
  int64_t keys = 0;
  uint64_t memory_bytes = 0;  // that applying and flushing the delete takes on every member
};

// Returns the size of a request's range deletes. For a transaction it takes the larger branch.
DeleteSize EstimateDelete(const kv::Store& store, const etcdserverpb::DeleteRangeRequest& request);
DeleteSize EstimateDelete(const kv::Store& store, const etcdserverpb::TxnRequest& request);

// Returns the memory that the revoke of a lease with these keys takes on every member.
uint64_t RevokeMemory(const kv::LeaseSize& size);

// Returns an upper bound of the memory that any delete in this store takes. Reads no key.
uint64_t DeleteMemoryMax(const kv::Store& store);

// Returns InvalidArgument, with the number of keys that fit, if the delete exceeds `bytes_max`.
absl::Status CheckDeleteMemory(const DeleteSize& size, uint64_t bytes_max);

}  // namespace conclave::server
