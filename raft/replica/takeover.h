// Moves leadership away from a leader with lossy or narrow links, whose messages are late but
// prevent an election. A follower starts this, because only it knows the alternative, and because
// the leader may be unable to get a message through. Owned by Replica; main event loop.
//
// A follower is *watching* while its leader's pings are punctual. When they are often late, and its
// links to a quorum of the others are not, it starts a *trial*: it sends those voters as much data
// as the leader's widest link to any of them carries in half an election timeout. An import delays
// pings too, and would do so under any leader. The trial passes only if the data arrives several
// times faster, and the voters report that the leader is late for them too. Loss delays a busy link
// more than an idle one, so many small calls must be punctual as well. After each trial the
// follower *rests*, for twice as long as before. It asks for the leadership once two trials in a
// row have passed, and the rest between those is short.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string_view>

#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/replica/peer_health.h"
#include "raft/replica/raft_stage.h"
#include "raft/transport/link_monitor.h"

namespace conclave::server {

class Takeover {
 public:
  struct Parts {
    raft::NodeId member;
    Duration election_timeout;
    Executor* executor;
    const raft::Core* core;
    const raft::RoleChange* role;  // the replica's current role
    RaftStage* raft_stage;
    PeerHealth* health;
    std::function<void(std::string_view line)> warn;
  };

  explicit Takeover(Parts parts) : parts_(std::move(parts)) {}

  // Stores the latest report, and starts a trial if one is due.
  void OnLinks(const LinkReport& report);
  // Transfers the leadership of `term` to `to`, which has asked for it, unless this leader is busy.
  // Its load then explains the late pings, and would follow the leadership. A follower gets the
  // request from one whose log is shorter. It campaigns if the leader is late for it too.
  void OnRequest(raft::NodeId to, raft::Term term);

  // Returns true if this follower confirms that its leader's pings are late.
  bool LeaderIsLate() const;
  // Returns true if one of those pings has also taken an election timeout lately.
  bool LeaderIsStalled() const;
  // Returns the bytes that the link to a late leader carries in an election timeout, or else 0.
  uint64_t LeaderCapacity() const;
  // Returns true if this member has asked `peer` for the leadership lately. A narrow link looks
  // healthy once it is idle, so leader priority would otherwise undo the takeover.
  bool HasReplaced(raft::NodeId peer) const;

 private:
  struct Trial {
    raft::RoleChange role;
    LinkQuality leader_link;
    uint64_t capacity = 0;  // of the leader's widest link that is known, per election timeout
    size_t bytes = 0;
    Duration limit{};  // for those bytes, in addition to the fastest round trip
    Instant ends;
    bool follows_pass = false;
    bool is_repeated = false;  // its padded call
    int calls = 0;             // that each supporter has answered
  };

  // Returns null if this member leads, or has no leader.
  const LinkQuality* LeaderLink() const;
  // Returns the voters whose links are clearly better than `leader_link`.
  std::set<raft::NodeId> BetterConnected(const LinkQuality& leader_link) const;
  Trial PlanTrial(const LinkQuality& leader_link, uint64_t capacity) const;
  void Rest();
  void Call(const Trial& trial, const std::set<raft::NodeId>& peers);
  // Returns true if a ping to the leader takes an election timeout, and a quorum has seen the same.
  bool IsStalledForQuorum(const std::set<raft::NodeId>& supporters,
                          const HealthAnswers& answers) const;
  void ContinueTrial(Trial trial, const HealthAnswers& answers);
  void AskForLeadership(const Trial& trial, const HealthAnswers& answers);
  void Campaign();
  void NoteReplaced(raft::NodeId leader);

  const Parts parts_;
  LinkReport report_;
  Duration rest_{};  // after the latest trial
  Instant rest_until_;
  bool has_passed_ = false;  // the latest trial, against the present leader
  std::map<raft::NodeId, Instant> replaced_until_;
  // A leader that was replaced for its links vouches for no other takeover until then. If all links
  // are equally bad, leadership would otherwise move in circles.
  Instant abstains_until_;
};

}  // namespace conclave::server
