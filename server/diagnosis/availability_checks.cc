// The checks that decide whether the cluster serves writes, and how close it is to an outage.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <vector>

#include "raft/base/text.h"
#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

struct Quorum {
  int64_t voters = 0;
  int64_t needed = 0;
  int64_t answering = 0;                // voters
  int64_t following = 0;                // voters that know a leader
  const MemberFacts* leader = nullptr;  // of the highest term, if it answered

  bool works() const { return leader != nullptr && following >= needed; }
};

Quorum QuorumOf(const ClusterFacts& facts) {
  Quorum quorum;
  for (const MemberFacts& member : facts.members) {
    if (!member.votes) continue;
    ++quorum.voters;
    if (!member.status) continue;
    ++quorum.answering;
    if (member.status->leader() != 0) ++quorum.following;
    if (member.status->leader() == member.id &&
        (quorum.leader == nullptr ||
         member.status->raftterm() > quorum.leader->status->raftterm())) {
      quorum.leader = &member;
    }
  }
  quorum.needed = quorum.voters / 2 + 1;
  return quorum;
}

Check CheckQuorum(const ClusterFacts& facts, const Quorum& quorum) {
  Check check = Passed("quorum", "");
  // After a crash, a member without a leader may not have applied the end of the forming again.
  if (facts.is_forming && quorum.works()) {
    AddFinding(check, Check::CRITICAL, "",
               fmt::format("The cluster is still forming, and serves no clients: it has {} of {}.",
                           quorum.voters, Counted(facts.target_size, "voting member")),
               "Start all nodes of --join. If they are running, read their logs.");
    return check;
  }
  if (quorum.works()) return Passed("quorum", quorum.leader->name + " is the leader.");
  if (quorum.answering >= quorum.needed) {
    AddFinding(
        check, Check::CRITICAL, "",
        fmt::format("{} reaches a quorum, but no leader that a quorum follows.", facts.own_name),
        "An election takes a few seconds. If this lasts, check that the members can reach "
        "each other's peer URLs, and read their logs.");
    return check;
  }
  // A member cannot tell a partition from an outage.
  const bool others_may_work = quorum.voters - quorum.answering + quorum.following >= quorum.needed;
  AddFinding(check, Check::CRITICAL, "",
             fmt::format("{} reaches {} of {}, and a quorum is {}. {}", facts.own_name,
                         quorum.answering, Counted(quorum.voters, "voting member"), quorum.needed,
                         others_may_work ? "Either it is cut off, or the quorum is lost."
                                         : "The quorum is lost, so all writes fail."),
             "Start the stopped members, or repair the network. Only if they are lost for good, "
             "see \"The quorum is lost\" in disaster-recovery.md.");
  return check;
}

std::string RemedyForSilence(const ClusterFacts& facts, const Quorum& quorum,
                             const MemberFacts& member) {
  std::string remedy = "Check that it is running, and that its peer URL can be reached.";
  // Without a quorum no member can be replaced.
  if (!quorum.works() || member.is_replica) return remedy;
  if (facts.target_size == 0) {
    return remedy + " If it is lost for good, see \"Replace a member\" in membership.md.";
  }
  if (facts.spares.empty()) {
    return remedy + " If it is lost for good, start another node with the same --join.";
  }
  return remedy + " Otherwise a spare replaces it after --replace-after.";
}

Check CheckMembers(const ClusterFacts& facts, const Quorum& quorum) {
  const int64_t replicas = std::ranges::count(facts.members, true, &MemberFacts::is_replica);
  Check check = Passed("members",
                       fmt::format("{}{} {} running.", Counted(quorum.voters, "voting member"),
                                   replicas == 0 ? "" : " and " + Counted(replicas, "read replica"),
                                   quorum.voters + replicas == 1 ? "is" : "are"));
  for (const MemberFacts& member : facts.members) {
    const auto warn = [&](std::string_view text, const std::string& remedy) {
      AddFinding(
          check, Check::WARNING, member.name,
          fmt::format("{}{} {}", member.is_replica ? "The read replica " : "", member.name, text),
          remedy);
    };
    if (!member.status && !member.has_started) {
      warn("was added, but has not started.",
           fmt::format("Start it, or run `conclavectl member remove {}`.", HexId(member.id)));
    } else if (!member.status) {
      warn(fmt::format("does not answer {}.", facts.own_name),
           RemedyForSilence(facts, quorum, member));
    } else if (quorum.works() && member.status->leader() == 0) {
      warn("is cut off from the leader.",
           fmt::format("Check the network between it and {}.", quorum.leader->name));
    } else if (!member.votes && !member.is_replica) {
      warn("is a learner, and has no vote yet.",
           fmt::format("Wait until it has caught up. If it is not promoted then, run `conclavectl "
                       "member promote {}`.",
                       HexId(member.id)));
    }
  }
  for (const auto& [name, reason] : facts.waiting) {
    AddFinding(check, Check::WARNING, name, fmt::format("{} is waiting to join: {}.", name, reason),
               "If this lasts, read its log and the leader's.");
  }
  return check;
}

Check CheckTolerance(const ClusterFacts& facts, const Quorum& quorum) {
  if (!quorum.works()) {
    Check check = Passed("tolerance", "The number of tolerated failures needs a quorum.");
    check.set_result(Check::UNKNOWN);
    return check;
  }
  const int64_t tolerated = quorum.following - quorum.needed;
  std::string summary =
      tolerated == 0 ? "A cluster of one voting member tolerates no failure."
                     : fmt::format("The cluster tolerates {}.", Counted(tolerated, "failure"));
  if (!facts.spares.empty()) {
    summary += fmt::format(" Waiting as spares: {}.", fmt::join(facts.spares, ", "));
  }
  Check check = Passed("tolerance", summary);
  if (tolerated == 0 && quorum.voters > 1) {
    AddFinding(check, Check::WARNING, "",
               fmt::format("The cluster tolerates no failure: {} of {} voting members work, and a "
                           "quorum is {}.",
                           quorum.following, quorum.voters, quorum.needed),
               quorum.following < quorum.voters
                   ? "Repair the failed members before you restart or remove another one."
                   : "Add a third voting member.");
  }
  if (quorum.voters < facts.target_size) {
    AddFinding(check, Check::WARNING, "",
               fmt::format("The cluster has {}, and its target size is {}.",
                           Counted(quorum.voters, "voting member"), facts.target_size),
               "Start more nodes with the same --join, or run `conclavectl cluster resize`.");
  }
  return check;
}

// Finds broken links between voters that both answer. They can stall the next election.
Check CheckNetwork(const ClusterFacts& facts, const Quorum& quorum) {
  if (quorum.voters == 1) return Skipped("network", "The cluster has one voting member.");
  Check check = Passed("network", "The voting members are connected to each other.");
  const auto reaches = [](const MemberFacts& from, const MemberFacts& to) {
    return std::ranges::count(from.vitals->connected_peers(), to.id) != 0;
  };
  int64_t checked = 0;
  for (const MemberFacts& a : facts.members) {
    if (!a.votes || !a.vitals) continue;
    ++checked;
    for (const MemberFacts& b : facts.members) {
      if (a.id >= b.id || !b.votes || !b.vitals || (reaches(a, b) && reaches(b, a))) continue;
      AddFinding(check, Check::WARNING, "",
                 fmt::format("{} and {} are not connected to each other.", a.name, b.name),
                 "Check the firewall, the peer URLs and the peer certificates of both members.");
    }
  }
  if (check.findings().empty() && checked < quorum.voters) {
    check.set_result(Check::UNKNOWN);
    check.set_summary(fmt::format("Only {} of {} voting members reported their connections.",
                                  checked, quorum.voters));
  }
  return check;
}

std::string RemedyForNoSpace(const AlarmFacts& alarm, const MemberFacts* member) {
  if (member != nullptr && member->vitals && member->vitals->low_disk_space()) {
    return "Free space on its disk, or enlarge the disk. The alarm then clears by itself.";
  }
  if (!alarm.is_automatic) {
    return "Check its disk space and its quota, and then run `conclavectl alarm disarm`.";
  }
  return "Find large prefixes with `conclavectl usage`, delete keys and run `conclavectl "
         "compaction REVISION`, or raise --quota-backend-bytes. The alarm then clears by itself.";
}

Check CheckAlarms(const ClusterFacts& facts) {
  Check check = Passed("alarms", "No alarm is raised.");
  for (const AlarmFacts& alarm : facts.alarms) {
    const auto found = std::ranges::find(facts.members, alarm.member, &MemberFacts::id);
    const MemberFacts* const member = found == facts.members.end() ? nullptr : &*found;
    const std::string name = member == nullptr ? "" : member->name;
    if (alarm.type == etcdserverpb::NOSPACE) {
      AddFinding(check, Check::CRITICAL, name,
                 fmt::format("{} has the alarm NOSPACE, so the cluster rejects puts.",
                             name.empty() ? "A member" : name),
                 RemedyForNoSpace(alarm, member));
    } else if (alarm.is_automatic && member != nullptr) {
      AddFinding(check, Check::WARNING, name,
                 fmt::format("{} has the alarm CORRUPT, and is quarantined.", name),
                 "It repairs itself from the leader. If the alarm stays, read its log.");
    } else {
      AddFinding(check, Check::CRITICAL, name,
                 "The alarm CORRUPT is raised, so the cluster rejects writes.",
                 "Compare the members with `conclavectl endpoint hashkv --cluster`, replace a "
                 "corrupt one, and run `conclavectl alarm disarm`.");
    }
  }
  return check;
}

}  // namespace

std::vector<Check> AvailabilityChecks(const ClusterFacts& facts) {
  const Quorum quorum = QuorumOf(facts);
  return {CheckQuorum(facts, quorum), CheckMembers(facts, quorum), CheckTolerance(facts, quorum),
          CheckNetwork(facts, quorum), CheckAlarms(facts)};
}

}  // namespace conclave::server::diagnosis
