// Sends clients to the other members while this member has no leader, but only if another member
// may serve them better. A member without a leader asks the other voters for theirs:
//
//   kPeerHasLeader  A voter reports a leader. This member is cut off, and acts after two election
//                   timeouts.
//   kUnknown        The silent voters could form a quorum. From here, a partition looks like a
//                   pause of all links or a failure of those voters, so it waits for eight. Leases
//                   would expire by then, so it moves their holders after two.
//   kNoQuorum       So many voters report no leader that the others cannot have one. It never acts.
//
// It then asks all connections to reconnect, and ends the tracked calls with Unavailable. On the
// main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "raft/transport/peer_calls.h"
#include "server/rpc/call.h"
#include "server/stages/node.h"

namespace conclave::server {

// Returns true for etcd's Go client. It resumes a watch that ends with Unavailable, unless the text
// is one of etcd's. Other libraries, such as python-etcd3, never resume a watch.
bool ResumesWatches(const Call& call);

// Returns the error for a watch or a login at a quarantined member. ErrCorrupt would end the
// watches of the Go client, which also logs in before it resumes them, so it gets Unavailable.
absl::Status ErrQuarantined(const Call& call);

class ClientRedirect {
 public:
  enum class Reason : uint8_t {
    kPeerHasLeader,
    kSilentMajority,
    kLeasesAtRisk,  // concerns only the connections that have renewed a lease
  };
  // Asks the client connections to reconnect.
  using AskToReconnect = std::function<void(Reason reason)>;

  // No leader is known yet. `ask_to_reconnect` may be null. Nothing is owned.
  ClientRedirect(Node* node, PeerCalls* peers, AskToReconnect ask_to_reconnect);
  ~ClientRedirect();
  ClientRedirect(const ClientRedirect&) = delete;
  ClientRedirect& operator=(const ClientRedirect&) = delete;

  // Ends `call` if this member is cut off. `prepare_end` runs first, and returns false to keep the
  // call. A new call gets as much time as the others had, so that clients do not retry in a loop.
  void Track(const CallRef& call, absl::AnyInvocable<bool()> prepare_end = nullptr);

  // Like Track, for a keepalive stream.
  void TrackKeepAlive(const CallRef& call);

  // Starts or stops asking the peers.
  void OnRoleChange(const raft::RoleChange& change);

 private:
  enum class Evidence : uint8_t { kPeerHasLeader, kUnknown, kNoQuorum };
  struct Report {
    Instant received;
    bool has_leader = false;
  };
  // The requests to reconnect of one outage.
  struct Rounds {
    std::optional<Instant> first = {};
    Instant next = {};
  };
  // The time since this member last had a leader.
  struct Outage {
    std::map<raft::NodeId, Report> reports = {};
    Instant possible_since = {};   // the last time with kNoQuorum, or the start
    Instant confirmed_since = {};  // the last time without kPeerHasLeader, or the start
    Rounds of_all = {};
    Rounds of_lease_holders = {};
  };
  struct Tracked {
    std::weak_ptr<Call> call;
    Instant since;
    absl::AnyInvocable<bool()> prepare_end;
    bool renews_leases = false;
  };

  void BeginOutage();
  void ScheduleTick();
  void Tick();
  void AskVoters();
  Evidence CurrentEvidence() const;
  void MoveLeaseHolders();
  void RedirectConnections(Reason reason, Rounds& rounds);
  void EndCallsOpenSince(Instant since, bool only_keepalives);
  void ForgetClosedCalls();

  Node* const node_;
  PeerCalls* const peers_;
  const AskToReconnect ask_to_reconnect_;
  const Duration election_timeout_;
  std::shared_ptr<Outage> outage_;  // null while a leader is known
  std::vector<Tracked> calls_;      // oldest first
  size_t forget_at_ = 0;            // the size of calls_ at which closed calls are removed
  TimerId timer_ = 0;
};

}  // namespace conclave::server
