// A member as its clients see it: what the services need beside the node, and the table of all
// their methods. The server, the simulator and the tests each make one of these on their own seams,
// so that a new service is simulated from its first day. On the raft lane.
#pragma once

#include <memory>

#include "raft/core/core.h"
#include "server/api/authentication.h"
#include "server/api/flag_service.h"
#include "server/api/leader_guard.h"
#include "server/api/lease_keeper.h"
#include "server/api/member_keeper.h"
#include "server/api/member_statuses.h"
#include "server/api/peer_features.h"
#include "server/api/queues.h"
#include "server/api/range_budget.h"
#include "server/api/service.h"
#include "server/auth/work_queue.h"
#include "server/peer/peer_calls.h"
#include "server/rpc/dispatch.h"
#include "server/stages/node.h"

namespace conclave::server {

// What a member stands on; nothing is owned, all must outlive it.
struct MemberParts {
  Node* node = nullptr;
  PeerCalls* peers = nullptr;
  const ApiOptions* options = nullptr;
  RateLimits* rate_limits = nullptr;  // as of ApiContext, like the next
  AuditLog* audit_log = nullptr;
};

class Member {
 public:
  Member(const MemberParts& parts, const MemberKeeperOptions& membership,
         AuthenticationParts authentication);
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Whoever observes the node passes this on.
  void OnRoleChange(const raft::RoleChange& change) { leader_guard_.OnRoleChange(change); }

  const ApiContext& context() const { return context_; }
  const DispatchTable& methods() const { return methods_; }
  LeaseKeeper& leases() { return leases_; }
  RangeBudget& range_budget() { return range_budget_; }

 private:
  LeaderGuard leader_guard_;
  LeaseKeeper leases_;
  MemberKeeper members_;
  MemberStatuses member_statuses_;
  PeerFeatures peer_features_;
  RangeBudget range_budget_;
  WorkQueue config_checks_;
  FlagService flags_;
  Authentication authentication_;
  Queues queues_;
  DispatchTable inner_methods_;
  const ApiContext context_;
  DispatchTable methods_;
};

}  // namespace conclave::server
