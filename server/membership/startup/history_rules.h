// Compares the histories of two members (docs/internals/peer-protocol.md, "Histories"). Pure
// functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/proto/history.pb.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

using conclavepb::ClusterHistory;

// An address at which a cluster has had a member since `since_ms`, in Unix milliseconds.
struct MemberAddress {
  uint64_t member = 0;
  uint64_t hash = 0;  // AddressHash
  int64_t since_ms = 0;
};

// Returns a hash of the host and port of a peer URL.
uint64_t AddressHash(std::string_view url);

// Returns a history that continues the data of `predecessor`, which may be empty, on `urls`.
ClusterHistory NewHistory(const ClusterHistory& predecessor, uint64_t cluster_id, uint64_t random,
                          int64_t now_ms, const std::vector<std::string>& urls);

// Returns true if `other` was restored or recovered from `own`, or later than `own` from a common
// predecessor. It may be a rehearsal.
bool IsLaterCopy(const ClusterHistory& other, const ClusterHistory& own);

// Returns true if the history that responds at `url` is a later copy of `own`, and was founded on
// an address at which `own` had a member at that time. `first_member` is the first initial member
// of `own`.
bool IsSuccessor(const peerpb::JoinResponse& response, std::string_view url,
                 const ClusterHistory& own, uint64_t first_member,
                 const std::vector<MemberAddress>& members);

// Returns true if the responder has the cluster ID of `own`, and no other history ID.
bool IsOfHistory(const peerpb::JoinResponse& response, const ClusterHistory& own);

// Returns true if two members with the same cluster ID must not exchange log entries. Each claim is
// addressed to the other member.
bool AreForeign(const peerpb::HistoryClaim& one, const peerpb::HistoryClaim& other);

}  // namespace conclave::server
