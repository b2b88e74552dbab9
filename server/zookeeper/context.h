// The parts of a member that ZooKeeper's connections use. Everything runs on the main event loop.
// Member builds it, so that this folder does not depend on the services of server/api.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "kvstore/tree/tree.h"
#include "server/audit/audit_log.h"
#include "server/limits/prefix_quotas.h"
#include "server/limits/rate_limits.h"
#include "server/rpc/reply_budget.h"
#include "server/stages/node.h"
#include "server/zookeeper/options.h"

namespace conclave::server::zookeeper {

namespace tree = kv::tree;

// Nothing is owned.
struct Context {
  // Gets false if the lease has expired.
  using Renewed = absl::AnyInvocable<void(absl::StatusOr<bool> alive)>;
  using Checked = absl::AnyInvocable<void(const absl::Status&)>;

  Options options;
  Node* node = nullptr;
  ReplyBudget* reply_budget = nullptr;
  PrefixQuotas* quotas = nullptr;
  RateLimits* rate_limits = nullptr;  // may be null
  AuditLog* audit_log = nullptr;      // may be null
  // Makes a lease last at least so many more seconds at the leader. 0 stands for its whole TTL.
  std::function<void(int64_t lease, int64_t seconds, Renewed)> extend;
  // Checks that all members can apply the tree's commands.
  std::function<void(Checked)> check_peers;

  Executor& executor() const { return *node->lane(); }
  Instant Now() const { return executor().Now(); }
  tree::Tree& nodes() const { return node->store().tree(); }
  int64_t revision() const { return node->store().revision(); }

  // Renews a lease for its whole TTL.
  void renew(int64_t lease, Renewed done) const { extend(lease, 0, std::move(done)); }
  // Returns true if a client needs a certificate or SASL at present.
  bool RequiresAuth() const {
    return options.require_auth == RequireAuth::kWhileEtcdAuthIsEnabled
               ? node->store().auth().enabled()
               : options.require_auth == RequireAuth::kAlways;
  }
  void Propose(tree::Command command, CommandProposer::Done done) const {
    command.time_ms = node->clock().WallMilliseconds();
    node->Propose(kv::CommandKind::kTree, tree::EncodeTreeCommand(command), std::move(done));
  }
};

}  // namespace conclave::server::zookeeper
