// The client's calls that take several requests, because they retry, or read before they write.
// Each is built on the single calls of calls.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"
#include "conclave/fence.h"
#include "conclave/kv.h"

namespace conclave::core {

// ---- check_fence.cc ----
// Client::Check, which decides from the keys of a queue (recipes/queue.h) whether a fence belongs
// to a holder. If the keys fit both a holder and a waiter, the fence is valid. Lane only.

// The first value of an RwMutex's keys. It distinguishes the RwMutex "db" from two independent
// mutexes "db/read" and "db/write".
inline constexpr char kRwMutexValue[] = "rwmutex";

// Returns true if the fence's key has the token as its create revision, and is no waiter in a
// queue. Fails as a read does.
Co<absl::StatusOr<bool>> Check(Core& core, Fence fence, Duration timeout);

// ---- put_with_ttl.cc ----
// Client::PutWithTtl, which reuses a key's lease when the key is written again with the same TTL
// (docs/internals/leases.md). Lane only.

// Writes the key on a lease that lasts for `ttl` from now. Fails as Client::PutWithTtl does.
Co<absl::StatusOr<Written>> PutWithTtl(Core& core, std::string key, std::string value, Duration ttl,
                                       Duration timeout);

// ---- update.cc ----
// Client::Update: changes a key by compare-and-swap until there is no conflict. Updates of one
// client take turns (key_queues.h), and conflicts with others cause a random pause. Lane only.

// `pending` is the operation's Future, which decides where `update` runs.
Co<absl::StatusOr<Written>> Update(Core& core, std::string key,
                                   std::shared_ptr<UpdateFunction> update,
                                   internal::PendingBase::Impl* pending, Duration timeout);

// ---- read_at_least.cc ----
// Reads that see at least a given revision. They need no quorum if the member has reached that
// revision. They use only the Range call, so they also work with etcd. On the client's I/O thread.

// Sends `request` as a serializable read, and again as a linearizable one if the member is behind
// `min_revision`. `timeout` covers both. OutOfRange: the cluster has not reached `min_revision`.
// InvalidArgument: `min_revision` is negative, or the request names a revision.
Co<absl::StatusOr<wire::RangeResponse>> ReadAtLeast(Core& core, wire::RangeRequest request,
                                                    int64_t min_revision, Duration timeout);

}  // namespace conclave::core
