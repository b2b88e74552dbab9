// How locks and elections lie in the store (etcd-v3-behaviour.md section 12): under a name and a
// slash one key for each who stands there, named by its lease; who has the lowest create_revision
// owns. The layout of etcd's Go package concurrency. Pure functions, any lane.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/text.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {

inline std::string QueueKey(std::string_view name, int64_t lease) {
  return std::string(name) + '/' + HexId(static_cast<uint64_t>(lease));
}

// All keys of the queue, the one that owns first, one at most.
inline etcdserverpb::RangeRequest FirstInQueue(std::string_view name) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::string(name) + '/');
  range.set_range_end(std::string(name) + '0');  // '0' follows '/'
  range.set_limit(1);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  return range;
}

// The key right before one that was created at that revision.
inline etcdserverpb::RangeRequest AheadInQueue(std::string_view name, int64_t created) {
  etcdserverpb::RangeRequest range = FirstInQueue(name);
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  range.set_max_create_revision(created - 1);
  range.set_keys_only(true);
  return range;
}

inline etcdserverpb::Compare IfCreatedAt(std::string_view key, int64_t revision) {
  etcdserverpb::Compare compare;
  compare.set_key(std::string(key));
  compare.set_target(etcdserverpb::Compare::CREATE);
  compare.set_create_revision(revision);
  return compare;
}

inline etcdserverpb::Compare IfModifiedAt(std::string_view key, int64_t revision) {
  etcdserverpb::Compare compare;
  compare.set_key(std::string(key));
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(revision);
  return compare;
}

}  // namespace conclave::server
