// A whole member: the node, the services on top of it, and the table of all their methods. The
// server, the simulator, the test kit and the API tests all get theirs from Member::Open, so a new
// service is simulated from its first day. On the raft lane.
#pragma once

#include <memory>

#include "raft/core/core.h"
#include "raft/transport/peer_calls.h"
#include "server/api/common/authentication.h"
#include "server/api/common/client_redirect.h"
#include "server/api/common/leader_guard.h"
#include "server/api/common/service.h"
#include "server/api/configuration/flag_service.h"
#include "server/api/leases/lease_keeper.h"
#include "server/api/leases/lease_limit.h"
#include "server/api/locks/queues.h"
#include "server/api/maintenance/diagnosis_service.h"
#include "server/api/maintenance/member_statuses.h"
#include "server/auth/work_queue.h"
#include "server/limits/prefix_quotas.h"
#include "server/membership/leader/autopilot.h"
#include "server/membership/leader/member_keeper.h"
#include "server/membership/peer_features.h"
#include "server/rpc/dispatch.h"
#include "server/rpc/reply_budget.h"
#include "server/stages/node.h"
#include "server/zookeeper/options.h"

namespace conclave::server {

namespace zookeeper {
class Service;
}

struct MemberOptions {
  NodeOptions node = {};
  ApiOptions api = {};
  MemberKeeperOptions membership = {};
  AutopilotOptions autopilot = {};
  AuthenticationParts authentication = {};
  zookeeper::Options zookeeper = {};
  // These are optional and not owned.
  RateLimits* rate_limits = nullptr;
  AuditLog* audit_log = nullptr;
  NodeObserver* observer = nullptr;
  DiagnosisService::ProcessVitals process_vitals = {};
  JoinTransport* vitals_transport = nullptr;
  ClientRedirect::AskToReconnect ask_to_reconnect = {};
};

class Member : private NodeObserver {
 public:
  // Builds a member on `storage`, which is open. All pointers must outlive the member. It takes
  // part in its cluster, and reports events, from node().Start() on.
  static std::unique_ptr<Member> Open(MemberOptions options, const Executors& executors,
                                      Clock* clock, MemberStorage* storage,
                                      raft::Transport* transport, PeerCalls* peers);
  ~Member() override;
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  Node& node() { return *node_; }
  const ApiContext& context() const { return context_; }
  const DispatchTable& methods() const { return methods_; }
  LeaseKeeper& leases() { return leases_; }
  ReplyBudget& reply_budget() { return reply_budget_; }
  zookeeper::Service& zookeeper() { return *zookeeper_; }

 private:
  Member(MemberOptions options, std::unique_ptr<Node> node, PeerCalls* peers);
  void OnRoleChange(const raft::RoleChange& change) override;
  void OnSheddingChanged() override;

  const ApiOptions options_;
  const std::unique_ptr<Node> node_;
  LeaderGuard leader_guard_;
  ClientRedirect client_redirect_;
  LeaseKeeper leases_;
  LeaseLimit lease_limit_;
  PrefixQuotas quotas_;
  MemberKeeper members_;
  MemberStatuses member_statuses_;
  PeerFeatures peer_features_;
  Autopilot autopilot_;
  ReplyBudget reply_budget_;
  WorkQueue config_checks_;
  FlagService flags_;
  DiagnosisService diagnosis_;
  Authentication authentication_;
  Queues queues_;
  DispatchTable inner_methods_;
  const ApiContext context_;
  DispatchTable methods_;
  std::unique_ptr<zookeeper::Service> zookeeper_;
  std::unique_ptr<NodeObserver> rollouts_;
};

}  // namespace conclave::server
