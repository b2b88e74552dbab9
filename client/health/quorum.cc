#include "client/health/quorum.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace conclave::health {
namespace {

constexpr const char* kLostQuorumRemedy =
    "Start the stopped members with their existing data directories, or repair the network. "
    "Only if they are lost for good, restore a survivor's data with `--bootstrap-from`, as "
    "\"Restore the cluster\" in backup.md describes. That can lose acknowledged writes.";

}  // namespace

Quorum QuorumOf(const Cluster& cluster) {
  Quorum quorum;
  for (const Member& member : cluster.members) {
    if (!member.votes) continue;
    ++quorum.voters;
    if (!member.answers) continue;
    ++quorum.answering;
    if (member.leader != 0 && !member.is_stalled) ++quorum.following;
    if (member.leader == member.id &&
        (quorum.leader == nullptr || member.term > quorum.leader->term)) {
      quorum.leader = &member;
    }
  }
  quorum.needed = quorum.voters / 2 + 1;
  // A linearizable read succeeds without any disk.
  const auto hung = std::ranges::count_if(
      cluster.members, [](const Member& member) { return member.votes && member.disk_hangs; });
  quorum.works = (cluster.is_quorum_confirmed && quorum.voters - hung >= quorum.needed) ||
                 (quorum.leader != nullptr && quorum.following >= quorum.needed);
  quorum.may_work_elsewhere = quorum.voters - quorum.answering + quorum.following >= quorum.needed;
  return quorum;
}

Check CheckQuorum(const Cluster& cluster) {
  const Quorum quorum = QuorumOf(cluster);
  Check check =
      Passed("quorum", quorum.leader == nullptr ? "The cluster has a quorum."
                                                : quorum.leader->name + " is the leader.");
  if (quorum.works) {
    // After a crash, a member without a leader may not have applied the end of the forming again.
    if (!cluster.is_forming) return check;
    AddFinding(check, kOutage, "",
               fmt::format("The cluster is still forming, and serves no clients: it has {} of {}.",
                           quorum.voters, Counted(cluster.target_size, "voting member")),
               "Start all nodes of --join. If they are running, read their logs.");
  } else if (!cluster.has_member_list) {
    AddFinding(check, kOutage, "", "No endpoint has a working leader.", kElectionRemedy);
  } else if (quorum.leader != nullptr &&
             std::ranges::any_of(cluster.members, &Member::is_stalled)) {
    AddFinding(check, kOutage, "", "Too few voting members can store writes, so all writes fail.",
               std::ranges::any_of(cluster.members, &Member::disk_hangs)
                   ? "Check the disks that do not respond, or start the stopped members."
                   : "Free space on the full disks, or start the stopped members.");
  } else if (quorum.answering >= quorum.needed) {
    AddFinding(
        check, kOutage, "",
        fmt::format("{} reaches a quorum, but no leader that a quorum follows.", cluster.observer),
        kElectionRemedy);
  } else {
    AddFinding(
        check, kOutage, "",
        fmt::format("{} reaches {} of {}, and a quorum is {}. {}", cluster.observer,
                    quorum.answering, Counted(quorum.voters, "voting member"), quorum.needed,
                    quorum.may_work_elsewhere ? "Either it is cut off, or the quorum is lost."
                                              : "The quorum is lost, so all writes fail."),
        kLostQuorumRemedy);
  }
  return check;
}

}  // namespace conclave::health
