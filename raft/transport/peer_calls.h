// Questions from member to member outside the log, over the same connections as raft's messages:
// what a follower cannot answer alone (lease renewals and remaining times, changes of membership)
// it asks the leader. The seam beside raft::Transport; the real implementation is
// raft/transport/tcp/peer_network.h. On the raft lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/time.h"
#include "base/types.h"

namespace conclave::server {

// Numbers are on the wire: never change or reuse one. Requests and answers are Protobuf messages
// where one is named.
enum class PeerMethod : uint8_t {
  kLeaseKeepAlive = 1,   // etcdserverpb.LeaseKeepAliveRequest and Response
  kLeaseTimeToLive = 2,  // etcdserverpb.LeaseTimeToLiveRequest and Response
  kMembers = 3,          // peerpb.MembersRequest and Response; the one that a guest may ask
  kMemberChange = 4,     // peerpb.MemberChangeRequest, and the etcdserverpb response of the change
  kSnapshotChunk = 5,    // raft/replica/snapshot_wire.h
  kCompareChain = 6,     // server/stages/chain_wire.h
  kFeatures = 7,         // peerpb.FeaturesRequest and Response
  kStatus = 8,           // nothing, and etcdserverpb.StatusResponse
  kJoin = 9,             // peerpb.JoinRequest and JoinResponse; a joining member may call it too
  kVitals = 10,          // nothing, and conclavepb.MemberVitals
  kValues = 11,          // peerpb.ValuesRequest and Response
  kDiskReport = 12,      // peerpb.DiskReport, in both directions
  kHistory = 13,         // nothing, and peerpb.HistoryResponse
  kHealth = 14,          // raft/replica/peer_health.h
  kCommitMarks = 15,     // raft/replica/rollback_guard.h
  kEncodedSnapshotChunk = 16,  // raft/replica/snapshot_wire.h
};

struct LinkReport;  // raft/transport/link_monitor.h

class PeerCalls {
 public:
  using Answer = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;
  // Answers `request` once, now or later; an error's code and text reach the caller unchanged.
  using Handler = absl::AnyInvocable<void(std::string_view request, Answer answer)>;

  virtual ~PeerCalls() = default;

  // Who answers the questions of one method; nullptr for nobody, and the asker gets Unimplemented.
  virtual void SetHandler(PeerMethod method, Handler handler) = 0;

  // Sets the function that gets the quality of all links five times per election timeout, or
  // removes it with nullptr. A transport that measures nothing never calls it.
  using LinkObserver = absl::AnyInvocable<void(const LinkReport& report)>;
  virtual void SetLinkObserver(LinkObserver /*observer*/) {}

  // Since when questions can be sent to `peer` without a break; nothing if they cannot now.
  virtual std::optional<Instant> ConnectedSince(raft::NodeId peer) const = 0;

  // `answer` runs once: with the peer's answer, with ErrorValues::timeout after `timeout`, or with
  // peer_unreachable if the connection is not there or breaks. The request may have been carried
  // out in all cases.
  virtual void CallPeer(raft::NodeId peer, PeerMethod method, std::string request, Duration timeout,
                        Answer answer) = 0;

  // Like CallPeer, but blocks the main event loop until the response arrives. Meanwhile the member
  // handles only calls of the same method, so members that wait for each other do not deadlock.
  virtual absl::StatusOr<std::string> CallPeerAndWait(raft::NodeId /*peer*/, PeerMethod /*method*/,
                                                      const std::string& /*request*/,
                                                      Duration /*timeout*/) {
    return absl::UnavailableError("this transport cannot wait for a response");
  }
};

}  // namespace conclave::server
