#include "server/diagnosis/checks.h"

#include <algorithm>

#include "base/progress.h"
#include "client/health/quorum.h"
#include "client/health/rules.h"
#include "client/health/staleness.h"
#include "server/diagnosis/corruption_check.h"
#include "server/diagnosis/election_check.h"

namespace conclave::server::diagnosis {
namespace {

// Returns a member without a status and vitals if the ID is not listed.
const MemberFacts& MemberWithId(const ClusterFacts& facts, uint64_t id) {
  static const MemberFacts kUnlisted;
  const auto found = std::ranges::find(facts.members, id, &MemberFacts::id);
  return found == facts.members.end() ? kUnlisted : *found;
}

uint64_t OwnLeader(const ClusterFacts& facts) {
  const MemberFacts& own = MemberWithId(facts, facts.own_id);
  return own.status ? own.status->leader() : 0;
}

// A node asks only some of the members. The leader decides about it, so its entry comes first.
conclavepb::RosterResponse MergedRoster(const ClusterFacts& facts) {
  const MemberFacts& own = MemberWithId(facts, facts.own_id);
  conclavepb::RosterResponse roster;
  if (own.vitals) roster = own.vitals->roster();
  roster.clear_waiting();
  const auto add_from = [&roster](const MemberFacts& member, bool only_blocked) {
    if (!member.vitals) return;
    for (const conclavepb::WaitingNode& node : member.vitals->roster().waiting()) {
      const auto is_same = [&node](const conclavepb::WaitingNode& other) {
        return other.name() == node.name() &&
               std::ranges::equal(other.peer_urls(), node.peer_urls());
      };
      if ((node.blocked() || !only_blocked) && std::ranges::none_of(roster.waiting(), is_same)) {
        *roster.add_waiting() = node;
      }
    }
  };
  const MemberFacts& leader = MemberWithId(facts, OwnLeader(facts));
  add_from(leader.vitals && leader.vitals->has_roster() ? leader : own, /*only_blocked=*/false);
  for (const MemberFacts& member : facts.members) add_from(member, /*only_blocked=*/true);
  return roster;
}

// Returns the member's own report, or else its leader's. Returns null if it does not catch up.
const conclavepb::CatchUpProgress* CatchUpOf(const ClusterFacts& facts, const MemberFacts& member) {
  const uint64_t leader = member.status ? member.status->leader() : OwnLeader(facts);
  for (const MemberFacts* reporter : {&member, &MemberWithId(facts, leader)}) {
    if (!reporter->vitals) continue;
    for (const conclavepb::CatchUpProgress& progress : reporter->vitals->catch_ups()) {
      // The log can fill a narrow link and delay the answer. A silent member's need for a snapshot
      // proves no progress.
      if (progress.member() == member.id && (member.status || progress.per_second() > 0))
        return &progress;
    }
  }
  return nullptr;
}

health::CatchUp HealthFactsOf(const conclavepb::CatchUpProgress& progress) {
  const ProgressEstimate estimate{.done = progress.done(),
                                  .total = progress.total(),
                                  .per_second = progress.per_second(),
                                  .seconds_left = progress.seconds_left()};
  const bool by_log = progress.kind() == conclavepb::CatchUpProgress::LOG;
  return {.kind = static_cast<health::CatchUp::Kind>(progress.kind()),
          .progress =
              ProgressText(estimate, by_log ? ProgressUnit::kLogEntries : ProgressUnit::kBytes)};
}

health::Member HealthFactsOf(const MemberFacts& facts, uint64_t own_leader) {
  health::Member member{.id = facts.id,
                        .name = facts.name,
                        .has_started = facts.has_started,
                        .votes = facts.votes,
                        .is_replica = facts.is_replica,
                        .answers = facts.status.has_value() || facts.is_earlier_release};
  if (!facts.status) {
    // The first release answers its peers, but cannot report its status to them.
    if (member.answers) member.leader = own_leader;
    return member;
  }
  member.leader = facts.status->leader();
  member.term = facts.status->raftterm();
  member.disk_hangs = facts.vitals && facts.vitals->wal_hung_seconds() > 0;
  member.is_stalled = member.disk_hangs || (facts.vitals && facts.vitals->disk_stalled());
  member.has_figures = true;
  member.commit_index = facts.status->raftindex();
  member.applied_index = facts.status->raftappliedindex();
  // A status caps its size at that of the files, which are compressed. The quota does not.
  member.used_bytes = facts.vitals ? facts.vitals->kept_bytes() : facts.status->dbsizeinuse();
  member.quota_bytes = facts.status->dbsizequota();
  return member;
}

// Returns true if another member leads, and is connected to a quorum. This member may reach fewer.
bool LeaderHasQuorum(const ClusterFacts& facts, const health::Quorum& quorum) {
  if (quorum.leader == nullptr || quorum.leader->id == facts.own_id) return false;
  const MemberFacts& leader = MemberWithId(facts, quorum.leader->id);
  const auto votes = [&facts](uint64_t id) {
    const MemberFacts& member = MemberWithId(facts, id);
    const bool stores = !member.vitals ||
                        (!member.vitals->disk_stalled() && member.vitals->wal_hung_seconds() == 0);
    return member.id == id && member.votes && stores;
  };
  return quorum.may_work_elsewhere && leader.vitals &&
         1 + std::ranges::count_if(leader.vitals->connected_peers(), votes) >= quorum.needed;
}

health::Cluster HealthFactsOf(const ClusterFacts& facts, const conclavepb::RosterResponse& roster) {
  const MemberFacts& own = MemberWithId(facts, facts.own_id);
  // After a crash, a member without a leader may not have applied the target size again.
  health::Cluster cluster{
      .observer = facts.own_name,
      .uses_join = facts.target_size > 0 || (own.vitals && own.vitals->uses_join()),
      .target_size = facts.target_size,
      .is_forming = facts.is_forming,
      .has_tree = facts.tree.has_value()};
  for (const MemberFacts& member : facts.members) {
    cluster.members.push_back(HealthFactsOf(member, OwnLeader(facts)));
    if (const auto* progress = CatchUpOf(facts, member)) {
      cluster.members.back().catch_up = HealthFactsOf(*progress);
    }
  }
  cluster.is_quorum_confirmed = LeaderHasQuorum(facts, health::QuorumOf(cluster));
  for (const AlarmFacts& alarm : facts.alarms) {
    using enum health::Alarm::Type;
    const MemberFacts& member = MemberWithId(facts, alarm.member);
    cluster.alarms.push_back(
        {.type = alarm.type == etcdserverpb::NOSPACE ? kNoSpace : kCorrupt,
         .member = alarm.member,
         .is_automatic = alarm.is_automatic,
         .is_disk_full = member.vitals && member.vitals->low_disk_space(),
         .is_contradicted = ContradictedMembers(facts).contains(alarm.member)});
  }
  for (const conclavepb::WaitingNode& node : roster.waiting()) {
    using enum health::WaitingNode::State;
    const auto unblocked = node.spare() ? kSpare : kWaiting;
    cluster.waiting.push_back({node.name(), node.blocked() ? kBlocked : unblocked, node.reason()});
  }
  return cluster;
}

// Lets the console disarm the alarm of a finding.
void AttachAlarms(const ClusterFacts& facts, conclavepb::DiagnosisResponse& response) {
  for (conclavepb::DiagnosisCheck& check : *response.mutable_checks()) {
    if (check.name() != "alarms") continue;
    int index = 0;
    for (const AlarmFacts& alarm : facts.alarms) {
      etcdserverpb::AlarmMember& attached = *check.mutable_findings(index++)->mutable_alarm();
      attached.set_memberid(alarm.member);
      attached.set_alarm(alarm.type);
    }
  }
}

}  // namespace

std::vector<std::string> MembersWithoutVitals(const ClusterFacts& facts) {
  std::vector<std::string> names;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) names.push_back(member.name);
  }
  return names;
}

std::vector<SpareFacts> SparesToAsk(const ClusterFacts& facts) {
  const MemberFacts& own = MemberWithId(facts, facts.own_id);
  if (!own.vitals || own.vitals->trust().empty()) return {};
  std::vector<SpareFacts> spares;
  const conclavepb::RosterResponse roster = MergedRoster(facts);
  for (const conclavepb::WaitingNode& node : roster.waiting()) {
    if (node.spare() && !node.peer_urls().empty())
      spares.push_back({node.name(), node.peer_urls(0)});
  }
  return spares;
}

conclavepb::DiagnosisResponse Diagnose(const ClusterFacts& facts) {
  conclavepb::DiagnosisResponse response;
  response.set_member(facts.own_name);
  response.set_has_tree(facts.tree.has_value());
  *response.mutable_roster() = MergedRoster(facts);
  const health::Cluster cluster = HealthFactsOf(facts, response.roster());
  response.set_staleness(health::StalenessOf(cluster, facts.own_id));
  health::WriteChecks(health::CheckHealth(cluster), response);
  AttachAlarms(facts, response);
  health::WriteChecks({CorruptionCheck(facts), HistoryCheck(facts)}, response);
  health::WriteChecks(ResourceChecks(facts), response);
  health::WriteChecks(ContainmentChecks(facts, response.roster()), response);
  health::WriteChecks(SecurityChecks(facts), response);
  health::WriteChecks({ZooKeeperCheck(facts), RolloutCheck(facts), ElectionCheck(facts)}, response);
  // Only the client can read the archive, and it then replaces this check.
  health::WriteChecks(
      {Skipped("backup", "Run `conclavectl doctor --backup URL` to check the age of the backup.")},
      response);
  for (const health::Member& member : cluster.members) {
    if (!member.answers) response.add_silent_members(member.id);
  }
  for (const MemberFacts& member : facts.members) {
    if (const auto* progress = CatchUpOf(facts, member)) *response.add_catch_ups() = *progress;
  }
  const auto add_trust = [&response](const auto& node) {
    if (!node.vitals) return;
    for (const conclavepb::MemberTrust& trust : node.vitals->trust()) {
      conclavepb::MemberTrust& named = *response.add_trust();
      named = trust;
      named.set_member(node.name);
    }
  };
  std::ranges::for_each(facts.members, add_trust);
  std::ranges::for_each(facts.spares, add_trust);
  return response;
}

}  // namespace conclave::server::diagnosis
