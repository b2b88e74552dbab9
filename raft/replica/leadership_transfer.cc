#include "raft/replica/leadership_transfer.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"

namespace conclave::server {

void LeadershipTransfer::MoveTo(raft::NodeId target, Done done) {
  if (!leading()) return done(parts_.errors->not_leader);
  const auto& voters = parts_.core->configuration().voters;
  if (std::ranges::find(voters, target) == voters.end()) return done(parts_.errors->bad_transferee);
  if (target == parts_.member) return done(absl::OkStatus());
  Start(target, parts_.request_timeout, std::move(done));
}

void LeadershipTransfer::StepAside(Task done) {
  if (!leading() || parts_.core->configuration().voters.size() < 2) return done();
  Start(raft::kNoNode, parts_.election_timeout,
        [done = std::move(done)](const absl::Status&) mutable { done(); });
}

void LeadershipTransfer::Start(raft::NodeId target, Duration timeout, Done done) {
  parts_.raft_stage->Transfer(target);
  Poll(parts_.executor->Now() + timeout, target, parts_.role->term, std::move(done));
}

// Transfers are rare, so polling is cheap, and it avoids the races of a list of waiters.
void LeadershipTransfer::Poll(Instant deadline, raft::NodeId target, raft::Term term, Done done) {
  const raft::RoleChange& role = *parts_.role;
  if (role.leader != raft::kNoNode && role.term > term) {
    if (role.leader != target) SIM_REACHED("stages.transfer.another_leads");
    return done(role.leader == target ? absl::OkStatus() : parts_.errors->transfer_timeout);
  }
  const Instant now = parts_.executor->Now();
  if (now >= deadline) {
    SIM_REACHED("stages.transfer.timed_out");
    return done(parts_.errors->transfer_timeout);
  }
  parts_.executor->RunAt(now + Milliseconds(5), [this, alive = alive_, deadline, target, term,
                                                 done = std::move(done)]() mutable {
    if (*alive) Poll(deadline, target, term, std::move(done));
  });
}

}  // namespace conclave::server
