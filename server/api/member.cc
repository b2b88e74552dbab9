#include "server/api/member.h"

#include <functional>
#include <utility>

#include "server/api/configuration/rollout_supervisor.h"
#include "server/api/kv/services.h"
#include "server/api/maintenance/services.h"
#include "server/limits/rate_limits.h"
#include "server/zookeeper/service.h"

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

zookeeper::Context ZooKeeperContextOf(const ApiContext& api, zookeeper::Options options) {
  const auto extend = [leases = api.lease_keeper](int64_t id, int64_t seconds,
                                                  zookeeper::Context::Renewed done) {
    leases->Extend(id, seconds, [done = std::move(done)](const auto& response) mutable {
      response.ok() ? done(response->ttl() > 0) : done(response.status());
    });
  };
  return {.options = std::move(options),
          .node = api.node,
          .reply_budget = api.reply_budget,
          .quotas = api.quotas,
          .rate_limits = api.rate_limits,
          .audit_log = api.audit_log,
          .extend = extend,
          .check_peers = std::bind_front(&PeerFeatures::WhenAllKnowTree, api.peer_features)};
}

}  // namespace

std::unique_ptr<Member> Member::Open(MemberOptions options, const Executors& executors,
                                     Clock* clock, MemberStorage* storage,
                                     raft::Transport* transport, PeerCalls* peers) {
  auto node = std::make_unique<Node>(options.node, executors, clock, storage, transport, peers);
  return std::unique_ptr<Member>(new Member(std::move(options), std::move(node), peers));
}

Member::Member(MemberOptions options, std::unique_ptr<Node> node, PeerCalls* peers)
    : options_(std::move(options.api)),
      node_(std::move(node)),
      leader_guard_(node_->lane(), options.node.core.election_timeout),
      client_redirect_(node_.get(), peers, std::move(options.ask_to_reconnect)),
      leases_(node_.get(), peers),
      lease_limit_(node_.get()),
      quotas_(node_.get()),
      members_(options.membership, node_.get(), peers),
      member_statuses_(&options_, node_.get(), peers),
      peer_features_(node_.get(), peers),
      autopilot_(std::move(options.autopilot), node_.get(), &members_, &peer_features_, peers),
      reply_budget_(options_.ranges.budget, node_->lane()),
      config_checks_(kConfigChecks, node_->lane(), options.authentication.background),
      flags_(node_->lane(), options.authentication.background),
      diagnosis_(node_.get(), peers, std::move(options.process_vitals), options.vitals_transport),
      authentication_(std::move(options.authentication), node_.get()),
      context_{.node = node_.get(),
               .leader_guard = &leader_guard_,
               .client_redirect = &client_redirect_,
               .lease_keeper = &leases_,
               .lease_limit = &lease_limit_,
               .quotas = &quotas_,
               .member_keeper = &members_,
               .autopilot = &autopilot_,
               .member_statuses = &member_statuses_,
               .reply_budget = &reply_budget_,
               .authentication = &authentication_,
               .peer_features = &peer_features_,
               .queues = &queues_,
               .config_checks = &config_checks_,
               .inner_methods = &inner_methods_,
               .rate_limits = options.rate_limits,
               .audit_log = options.audit_log,
               .options = &options_} {
  node_->AddObserver(this);
  if (options.observer != nullptr) node_->AddObserver(options.observer);
  if (options.rate_limits != nullptr) {
    options.rate_limits->ObserveQuotas(std::bind_front(&PrefixQuotas::SetRules, &quotas_));
  }
  AddKvService(inner_methods_, WithoutLimits(context_));
  AddLeaseService(inner_methods_, WithoutLimits(context_));
  AddKvService(methods_, context_);
  AddWatchService(methods_, context_);
  AddLeaseService(methods_, context_);
  AddClusterService(methods_, context_);
  AddMaintenanceService(methods_, context_);
  AddSnapshotService(methods_, context_);
  AddBackupService(methods_, context_);
  AddAuthService(methods_, context_);
  AddHealthService(methods_, context_);
  AddFeaturesService(methods_, context_);
  AddMembersService(methods_, context_);
  AddRosterService(methods_, context_);
  AddRevisionService(methods_, context_);
  AddConfigurationService(methods_, context_);
  flags_.AddTo(methods_, context_);
  AddUsageService(methods_, context_);
  AddZnodeService(methods_, context_);
  AddLockService(methods_, context_);
  AddElectionService(methods_, context_);
  AddDowngrade(methods_, context_);
  zookeeper_ = std::make_unique<zookeeper::Service>(
      ZooKeeperContextOf(context_, std::move(options.zookeeper)));
  diagnosis_.AddTo(methods_, context_, zookeeper_.get());
  rollouts_ = MakeRolloutSupervisor(context_);
  node_->AddObserver(rollouts_.get());
}

Member::~Member() {
  if (context_.rate_limits != nullptr) context_.rate_limits->ObserveQuotas(nullptr);
}

void Member::OnRoleChange(const raft::RoleChange& change) {
  leader_guard_.OnRoleChange(change);
  client_redirect_.OnRoleChange(change);
}

void Member::OnSheddingChanged() {
  if (node_->sheds_clients()) zookeeper_->CloseAll();
}

}  // namespace conclave::server
