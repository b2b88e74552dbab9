// Compares the histories of two members (docs/internals/peer-protocol.md, "Histories"). Pure
// functions.
#pragma once

#include <cstdint>

#include "kvstore/proto/history.pb.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

using conclavepb::ClusterHistory;

// Returns a history that replaces `predecessor`, which may be empty.
ClusterHistory NewHistory(const ClusterHistory& predecessor, uint64_t cluster_id, uint64_t random,
                          int64_t now_ms);

// Returns true if `other` was restored or recovered from `own`, or later than `own` from a common
// predecessor.
bool Supersedes(const ClusterHistory& other, const ClusterHistory& own);

// Returns true if the responder has the cluster ID of `own`, and no other history ID.
bool IsOfHistory(const peerpb::JoinResponse& response, const ClusterHistory& own);

// Returns true if two members with the same cluster ID must not exchange log entries. Each claim is
// addressed to the other member.
bool AreForeign(const peerpb::HistoryClaim& one, const peerpb::HistoryClaim& other);

}  // namespace conclave::server
