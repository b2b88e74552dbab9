// Ends the streams of clients that asked for a leader (metadata "hasleader") once this member has
// known none for three election timeouts (etcd-v3-wire.md section 1.1). A stream that begins
// meanwhile is given as long: clients ask again at once for what they are refused at once, and an
// election is over before that matters. On the raft lane.
#pragma once

#include <memory>
#include <vector>

#include "base/executor.h"
#include "raft/core/core.h"
#include "server/rpc/call.h"

namespace conclave::server {

class LeaderGuard {
 public:
  // No leader is known yet.
  LeaderGuard(Executor* lane, Duration election_timeout);
  ~LeaderGuard();
  LeaderGuard(const LeaderGuard&) = delete;
  LeaderGuard& operator=(const LeaderGuard&) = delete;

  // Ends `call` with ErrNoLeader if the leader stays away. Forgotten by itself once the call is
  // over.
  void Watch(const CallRef& call);

  void OnRoleChange(const raft::RoleChange& change);

  // Returns for how long this member has known no leader; zero if it knows one.
  Duration leaderless_for() const { return leader_known_ ? Duration() : lane_->Now() - lost_at_; }

 private:
  struct Guarded {
    std::weak_ptr<Call> call;
    Instant since;
  };

  // When its patience ends, if no leader comes.
  Instant EndOf(const Guarded& guarded) const;
  void Forget();
  void ArmTimer();
  void EndLate();

  Executor* const lane_;
  const Duration patience_;
  std::vector<Guarded> calls_;  // in the order they came, which is that of their ends
  size_t forget_at_ = 64;       // sweep dead entries when the list grows past this
  bool leader_known_ = false;
  Instant lost_at_;  // unless leader_known_
  TimerId timer_ = 0;
};

}  // namespace conclave::server
