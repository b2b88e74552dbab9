// Reads that see at least a given revision. They need no quorum if the member has reached that
// revision. They use only the Range call, so they also work with etcd. On the client's I/O thread.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

// Sends `request` as a serializable read, and again as a linearizable one if the member is behind
// `min_revision`. `timeout` covers both. OutOfRange: the cluster has not reached `min_revision`.
// InvalidArgument: `min_revision` is negative, or the request names a revision.
Co<absl::StatusOr<wire::RangeResponse>> ReadAtLeast(Core& core, wire::RangeRequest request,
                                                    int64_t min_revision, Duration timeout);

}  // namespace conclave::core
