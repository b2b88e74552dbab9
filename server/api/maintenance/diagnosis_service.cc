#include "server/api/maintenance/diagnosis_service.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "base/text.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/tree/layout.h"
#include "server/api/common/service.h"
#include "server/api/configuration/staged_rollouts.h"
#include "server/api/leases/lease_limit.h"
#include "server/api/locks/blocking_keys.h"
#include "server/api/maintenance/member_statuses.h"
#include "server/diagnosis/checks.h"
#include "server/membership/leader/autopilot.h"
#include "server/stages/pressure_compactor.h"
#include "server/zookeeper/service.h"

namespace conclavepb {

// AddUnary finds it by its argument.
static conclave::server::Policy PolicyOf(const DiagnosisRequest&) {
  return {.access = conclave::server::Access::kUser,
          .learner = true,
          .fenced = true,
          .leaderless = true};
}

}  // namespace conclavepb

namespace conclave::server {
namespace {

constexpr Duration kVitalsTimeout = Seconds(1);

conclavepb::RosterResponse RosterWithoutAdmitted(const Autopilot& autopilot, Node& node,
                                                 const PeerCalls& peers) {
  const std::vector<etcdserverpb::Member> members = node.members().Known();
  const conclavepb::RosterResponse described = autopilot.Describe();
  conclavepb::RosterResponse roster = described;
  roster.clear_waiting();
  for (const conclavepb::WaitingNode& waiting : described.waiting()) {
    // The roster lists a node for a moment after its admission. A node at the URL of a member that
    // has started and is down has lost its data, and really waits.
    const auto is_admitted = [&](const etcdserverpb::Member& member) {
      return (peers.ConnectedSince(raft::NodeId(member.id())) || member.name().empty()) &&
             std::ranges::is_permutation(member.peerurls(), waiting.peer_urls());
    };
    if (waiting.blocked() || std::ranges::none_of(members, is_admitted)) {
      *roster.add_waiting() = waiting;
    }
  }
  return roster;
}

diagnosis::TreeFacts TreeFactsOf(const kv::tree::Tree& nodes) {
  return {.nodes = nodes.CountKeys(kv::tree::kRecordKeys) - std::ssize(kv::tree::kSystemPaths),
          .sessions = nodes.CountKeys(kv::tree::kSessionKeys),
          .keys = nodes.CountKeys(kv::tree::kTreeKeys)};
}

conclavepb::MemberVitals::ZooKeeper ListenerVitals(const zookeeper::Service& service) {
  const zookeeper::Context& context = service.context();
  conclavepb::MemberVitals::ZooKeeper vitals;
  if (!context.options.listening) return vitals;
  vitals.set_listening(true);
  vitals.set_not_serving(std::string(service.CheckServing().message()));
  vitals.set_tree_keys_in_use(!context.nodes().enabled() && !context.node->fenced() &&
                              !context.nodes().CheckRangeIsFree().ok());
  vitals.set_requires_auth(context.RequiresAuth());
  return vitals;
}

// Returns the facts that need no other member.
diagnosis::ClusterFacts LocalFacts(const ApiContext& context) {
  Node& node = *context.node;
  const kv::Store& store = node.store();
  diagnosis::ClusterFacts facts{
      .own_name = node.options().name,
      .own_id = node.id().value(),
      .now_seconds = node.clock().WallMilliseconds() / 1000,
      .keys = store.Stats().keys,
      .revision = store.revision(),
      .uncompacted_revisions = store.revision() - std::max<int64_t>(store.compact_revision(), 1),
      .kept_bytes = store.KeptBytes(),
      .quota_bytes = context.options->quota_bytes,
      .target_size = store.roster().size,
      .is_forming = node.members().IsForming(),
      .is_auth_enabled = node.store().auth().enabled()};
  if (node.store().tree().enabled()) facts.tree = TreeFactsOf(node.store().tree());
  for (const etcdserverpb::Member& member : node.members().Known()) {
    facts.members.push_back(
        {.id = member.id(),
         .name = member.name().empty() ? HexId(member.id()) : member.name(),
         .has_started = !member.name().empty(),
         .votes = node.core().configuration().IsVoter(raft::NodeId(member.id())),
         .is_replica = store.roster().replicas.contains(member.id())});
  }
  std::ranges::stable_sort(facts.members, {}, &diagnosis::MemberFacts::name);
  for (const etcdserverpb::AlarmMember& alarm : store.Alarms()) {
    const uint64_t member = alarm.memberid();
    facts.alarms.push_back({.type = alarm.alarm(),
                            .member = member,
                            .is_automatic = alarm.alarm() == etcdserverpb::NOSPACE
                                                ? store.IsQuotaAlarmOn(member)
                                                : store.IsDivergenceAlarmOn(member)});
  }
  return facts;
}

// One call, which replies when all members and then all spares have answered or timed out.
struct Examination : std::enable_shared_from_this<Examination> {
  void OnStatuses(const conclavepb::MembersStatusResponse& statuses) {
    answers = statuses;
    for (const conclavepb::MemberStatus& answer : statuses.members()) {
      const auto member =
          std::ranges::find(facts.members, answer.member().id(), &diagnosis::MemberFacts::id);
      if (member != facts.members.end() && answer.has_status()) member->status = answer.status();
    }
    FinishOne();
  }

  void OnVitals(size_t index, const absl::StatusOr<std::string>& answer) {
    diagnosis::MemberFacts& member = facts.members[index];
    member.is_earlier_release = absl::IsUnimplemented(answer.status());
    conclavepb::MemberVitals vitals;
    if (answer.ok() && vitals.ParseFromString(*answer)) {
      // The member read its clock between the request and now, so a slow answer is no offset.
      const int64_t theirs = vitals.wall_milliseconds();
      const int64_t now = std::max(asked_ms, clock->WallMilliseconds());
      member.clock_offset_ms = theirs - std::clamp(theirs, asked_ms, now);
      member.vitals = std::move(vitals);
    }
    FinishOne();
  }

  void FinishOne() {
    if (--pending > 0 || !call->open()) return;
    if (spares != nullptr) facts.spares = diagnosis::SparesToAsk(facts);
    if (facts.spares.empty()) return Reply();
    pending = facts.spares.size();
    for (size_t i = 0; i < facts.spares.size(); ++i) {
      spares->Ask(facts.spares[i].peer_url, "",
                  [self = shared_from_this(), i](const auto& replies) {
                    self->OnSpareVitals(i, replies.front().response);
                  });
    }
    executor->RunAt(executor->Now() + kVitalsTimeout, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->Reply();
    });
  }

  void OnSpareVitals(size_t index, const absl::StatusOr<std::string>& answer) {
    conclavepb::MemberVitals vitals;
    if (answer.ok() && vitals.ParseFromString(*answer))
      facts.spares[index].vitals = std::move(vitals);
    if (--pending == 0) Reply();
  }

  void Reply() {
    if (std::exchange(replied, true) || !call->open()) return;
    conclavepb::DiagnosisResponse response = diagnosis::Diagnose(facts);
    *response.mutable_header() = answers.header();
    *response.mutable_members() = answers.members();
    response.set_started_milliseconds(started_ms);
    call->Reply(response);
  }

  CallRef call;
  Executor* executor = nullptr;
  JoinTransport* spares = nullptr;
  const Clock* clock = nullptr;
  int64_t started_ms = 0;
  int64_t asked_ms = 0;
  diagnosis::ClusterFacts facts;
  conclavepb::MembersStatusResponse answers;
  size_t pending = 0;
  bool replied = false;
};

}  // namespace

DiagnosisService::DiagnosisService(Node* node, PeerCalls* peers, ProcessVitals process_vitals,
                                   JoinTransport* spares)
    : node_(node),
      peers_(peers),
      process_vitals_(std::move(process_vitals)),
      spares_(spares),
      started_ms_(node->clock().WallMilliseconds()),
      blocking_keys_(std::make_shared<BlockingKeyFinder>()) {
  peers_->SetHandler(PeerMethod::kVitals, [this](std::string_view, PeerCalls::Answer answer) {
    answer(OwnVitals().SerializeAsString());
  });
}

DiagnosisService::~DiagnosisService() { peers_->SetHandler(PeerMethod::kVitals, nullptr); }

void DiagnosisService::AddTo(DispatchTable& table, const ApiContext& context,
                             const zookeeper::Service* listener) {
  autopilot_ = context.autopilot;
  quotas_ = context.quotas;
  zookeeper_ = listener;
  AddUnary<conclavepb::DiagnosisRequest>(
      table, "/conclavepb.Diagnosis/Get", context,
      [this](const ApiContext& its, const CallRef& call, conclavepb::DiagnosisRequest&,
             std::string_view) { Diagnose(its, call); });
}

conclavepb::MemberVitals DiagnosisService::OwnVitals() const {
  conclavepb::MemberVitals vitals;
  vitals.set_wall_milliseconds(node_->clock().WallMilliseconds());
  vitals.set_low_disk_space(node_->space().low());
  vitals.set_zone(node_->options().zone);
  vitals.set_disk_stalled(node_->stalled());
  vitals.set_wal_hung_seconds(ToMilliseconds(node_->stats().wal_hung_for) / 1000);
  for (const LeaseLimit::LargeLease& lease : LeaseLimit::LargeLeases(*node_)) {
    conclavepb::MemberVitals::LargeLease& reported = *vitals.add_large_leases();
    reported.set_id(lease.id);
    reported.set_keys(lease.keys);
    reported.set_percent(lease.percent);
  }
  for (conclavepb::QuotaUsage& quota : quotas_->Usage()) *vitals.add_quotas() = std::move(quota);
  vitals.set_kept_bytes(static_cast<int64_t>(node_->space().store_space().ChargedBytes()));
  const AutoCompactorOptions& compaction = node_->options().auto_compaction;
  vitals.set_auto_compaction(compaction.period > Duration::zero() || compaction.revisions > 0);
  vitals.set_compacts_under_pressure(node_->pressure().enabled());
  if (const auto& last = node_->pressure().last()) {
    conclavepb::MemberVitals::PressureCompaction& reported = *vitals.mutable_pressure_compaction();
    reported.set_revision(last->revision);
    reported.set_seconds_ago((node_->lane()->Now() - last->at) / Seconds(1));
    reported.set_for_disk(last->for_disk);
  }
  for (const raft::NodeId peer : node_->core().configuration().Members()) {
    if (peer != node_->id() && peers_->ConnectedSince(peer)) {
      vitals.add_connected_peers(peer.value());
    }
  }
  if (autopilot_ != nullptr) {
    *vitals.mutable_roster() = RosterWithoutAdmitted(*autopilot_, *node_, *peers_);
  }
  const NodeStats stats = node_->stats();
  conclavepb::MemberVitals::Files& files = *vitals.mutable_files();
  // A path may contain any bytes, but the message requires UTF-8.
  for (const std::string& text : stats.corruptions) files.add_corruptions(absl::CHexEscape(text));
  files.set_repaired(stats.corruptions_repaired);
  files.set_last_repair(absl::CHexEscape(stats.last_repair));
  if (zookeeper_ != nullptr) *vitals.mutable_zookeeper() = ListenerVitals(*zookeeper_);
  if (process_vitals_) process_vitals_(vitals);
  return vitals;
}

void DiagnosisService::Diagnose(const ApiContext& context, const CallRef& call) const {
  const auto examination = std::make_shared<Examination>();
  examination->call = call;
  examination->executor = node_->lane();
  examination->spares = spares_;
  examination->clock = &node_->clock();
  examination->started_ms = started_ms_;
  examination->asked_ms = node_->clock().WallMilliseconds();
  examination->facts = LocalFacts(context);
  const size_t members = examination->facts.members.size();
  examination->pending = members + 3;
  blocking_keys_->Find(context, call, kVitalsTimeout, [examination](diagnosis::Elections found) {
    examination->facts.elections = std::move(found);
    examination->FinishOne();
  });
  ReadStagedRollouts(context, call, kVitalsTimeout, [examination](diagnosis::Rollouts rollouts) {
    examination->facts.rollouts = std::move(rollouts);
    examination->FinishOne();
  });
  for (size_t i = 0; i < members; ++i) {
    const raft::NodeId id(examination->facts.members[i].id);
    if (id == node_->id()) {
      examination->OnVitals(i, OwnVitals().SerializeAsString());
      continue;
    }
    peers_->CallPeer(id, PeerMethod::kVitals, {}, kVitalsTimeout,
                     [examination, i](const absl::StatusOr<std::string>& answer) {
                       examination->OnVitals(i, answer);
                     });
  }
  context.member_statuses->AskAll([examination](const conclavepb::MembersStatusResponse& all) {
    examination->OnStatuses(all);
  });
}

}  // namespace conclave::server
