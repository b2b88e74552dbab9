#include "server/api/member.h"

#include <utility>

namespace conclave::server {

namespace {

// Each holds up to a few megabytes.
constexpr WorkQueueOptions kConfigChecks{.waiting_of_address_max = 16, .waiting_max = 96};

// For what a service asks of another: limits and audit log have seen the client's call.
ApiContext WithoutLimits(ApiContext context) {
  context.rate_limits = nullptr;
  context.audit_log = nullptr;
  return context;
}

}  // namespace

Member::Member(const MemberParts& parts, const MemberKeeperOptions& membership,
               AuthenticationParts authentication)
    : leader_guard_(parts.node->lane(), parts.node->election_timeout()),
      leases_(parts.node, parts.peers),
      members_(membership, parts.node, parts.peers),
      member_statuses_(parts.options, parts.node, parts.peers),
      peer_features_(parts.node, parts.peers),
      range_budget_(parts.options->ranges.budget, parts.node->lane()),
      config_checks_(kConfigChecks, parts.node->lane(), authentication.background),
      flags_(parts.node->lane(), authentication.background),
      authentication_(std::move(authentication), parts.node),
      context_{.node = parts.node,
               .leader_guard = &leader_guard_,
               .lease_keeper = &leases_,
               .member_keeper = &members_,
               .member_statuses = &member_statuses_,
               .range_budget = &range_budget_,
               .authentication = &authentication_,
               .peer_features = &peer_features_,
               .queues = &queues_,
               .config_checks = &config_checks_,
               .inner_methods = &inner_methods_,
               .rate_limits = parts.rate_limits,
               .audit_log = parts.audit_log,
               .options = parts.options} {
  AddKvService(inner_methods_, WithoutLimits(context_));
  AddLeaseService(inner_methods_, WithoutLimits(context_));
  AddKvService(methods_, context_);
  AddWatchService(methods_, context_);
  AddLeaseService(methods_, context_);
  AddClusterService(methods_, context_);
  AddMaintenanceService(methods_, context_);
  AddSnapshotService(methods_, context_);
  AddAuthService(methods_, context_);
  AddHealthService(methods_, context_);
  AddFeaturesService(methods_, context_);
  AddMembersService(methods_, context_);
  AddConfigurationService(methods_, context_);
  flags_.AddTo(methods_, context_);
  AddLockService(methods_, context_);
  AddElectionService(methods_, context_);
  AddDowngrade(methods_, context_);
}

}  // namespace conclave::server
