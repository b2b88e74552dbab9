#include "client/health/staleness.h"

#include <algorithm>

#include "client/health/quorum.h"

namespace conclave::health {
namespace {

std::string StalenessWithoutLeader(const Cluster& cluster, uint64_t own_id) {
  const std::string& name = cluster.observer;
  const auto has_another_leader = [own_id](const Member& member) {
    return member.leader != 0 && member.leader != own_id;
  };
  if (std::ranges::any_of(cluster.members, has_another_leader)) {
    return name + " has lost contact with the leader";
  }
  const Quorum quorum = QuorumOf(cluster);
  if (quorum.answering >= quorum.needed || quorum.voters == 0) {
    return quorum.may_work_elsewhere || quorum.voters == 0 ? name + " has no leader"
                                                           : "The cluster has no leader";
  }
  return quorum.may_work_elsewhere ? name + " cannot reach a quorum"
                                   : "The cluster has lost its quorum";
}

}  // namespace

std::string StalenessOf(const Cluster& cluster, uint64_t own_id) {
  const auto own = std::ranges::find(cluster.members, own_id, &Member::id);
  if (own == cluster.members.end() || own->leader == 0) {
    return StalenessWithoutLeader(cluster, own_id);
  }
  const auto is_quarantine = [own_id](const Alarm& alarm) {
    return alarm.type == Alarm::Type::kCorrupt && alarm.is_automatic && alarm.member == own_id;
  };
  if (std::ranges::any_of(cluster.alarms, is_quarantine)) return own->name + " is quarantined";
  if (own->disk_hangs) return "the disk of " + own->name + " is not responding";
  if (own->is_stalled) return own->name + " has a full disk";
  const Quorum quorum = QuorumOf(cluster);
  if (own->leader == own_id && quorum.answering < quorum.needed) {
    return own->name + " gets no answer from a quorum";
  }
  const auto leader = std::ranges::find(cluster.members, own->leader, &Member::id);
  if (leader == cluster.members.end() || leader->answers) return "";
  return own->name + " gets no answer from the leader";
}

}  // namespace conclave::health
