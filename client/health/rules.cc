#include "client/health/rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <string>

#include "client/health/quorum.h"

namespace conclave::health {
namespace {

// docs/reference/diagnostics.md lists these limits.
constexpr uint64_t kLagEntriesMax =
    5000;  // etcd rejects requests at a member that is this far back
constexpr int64_t kQuotaWarningPercent = 80;

constexpr char kShrinkStore[] =
    "Find large prefixes (`conclavectl usage` lists them for Conclave), delete keys and run "
    "`conclavectl compaction "
    "REVISION`, or raise --quota-backend-bytes.";

// Continues a remedy that says to delete keys.
std::string ZnodeAdvice(const Cluster& cluster) {
  if (!cluster.has_tree) return "";
  return " The keys that begin with zk/ or zk. hold znodes, which only a ZooKeeper client can "
         "delete.";
}

std::vector<std::string> SparesOf(const Cluster& cluster) {
  std::vector<std::string> names;
  for (const WaitingNode& node : cluster.waiting) {
    if (node.state == WaitingNode::State::kSpare) names.push_back(node.name);
  }
  return names;
}

std::vector<std::string> MembersWithoutFigures(const Cluster& cluster) {
  std::vector<std::string> names;
  for (const Member& member : cluster.members) {
    if (!member.has_figures) names.push_back(member.name);
  }
  return names;
}

std::string RemedyForSilence(const Cluster& cluster, const Quorum& quorum, const Member& member) {
  std::string remedy =
      fmt::format("Check that it is running, and that {} can reach its address.", cluster.observer);
  // Without a quorum no member can be replaced.
  if (!quorum.works || member.is_replica || !cluster.uses_join) return remedy;
  if (!*cluster.uses_join) {
    return remedy + " If it is lost for good, see \"Replace a member\" in static-clusters.md.";
  }
  if (SparesOf(cluster).empty()) {
    return remedy + " If it is lost for good, start another node with the same --join.";
  }
  return remedy + " Otherwise a spare replaces it after --replace-after.";
}

void CheckMember(const Cluster& cluster, const Quorum& quorum, const Member& member, Check& check) {
  const auto add = [&](Severity severity, std::string_view text, const std::string& remedy) {
    AddFinding(
        check, severity, member.name,
        fmt::format("{}{} {}.", member.is_replica ? "The read replica " : "", member.name, text),
        remedy);
  };
  if (!member.answers && !member.has_started) {
    add(kFault, "was added, but has not started",
        fmt::format("Start it, or run `conclavectl member remove {:x}`. If it is running, check "
                    "that the members can reach its peer URL, and read its log.",
                    member.id));
  } else if (!member.answers) {
    add(kFault,
        "does not answer" +
            (member.silence.empty() ? " " + cluster.observer : ": " + member.silence),
        RemedyForSilence(cluster, quorum, member));
  } else if (quorum.works && member.leader == 0) {
    add(kFault, "is cut off from the leader",
        "Check the network between its peer URL and the other members.");
  } else if (!member.votes && !member.is_replica) {
    add(kNotice, "is a learner, and has no vote yet",
        fmt::format("Wait until it has caught up. If it is not promoted then, run `conclavectl "
                    "member promote {:x}`.",
                    member.id));
  }
  for (const std::string& error : member.errors) add(kFault, "reports: " + error, "Read its log.");
}

Check CheckMembers(const Cluster& cluster, const Quorum& quorum) {
  const int64_t replicas = std::ranges::count(cluster.members, true, &Member::is_replica);
  Check check = Passed("members",
                       fmt::format("{}{} {} running.", Counted(quorum.voters, "voting member"),
                                   replicas == 0 ? "" : " and " + Counted(replicas, "read replica"),
                                   quorum.voters + replicas == 1 ? "is" : "are"));
  for (const Member& member : cluster.members) CheckMember(cluster, quorum, member, check);
  if (!cluster.has_member_list) {
    AddFinding(check, kFault, "",
               "The member list cannot be read, so only --endpoints were checked.",
               "Name a voting member in --endpoints.");
  }
  for (const WaitingNode& node : cluster.waiting) {
    if (node.state == WaitingNode::State::kBlocked) {
      AddFinding(check, kNotice, node.name,
                 fmt::format("A node named {} is blocked: {}.", node.name, node.reason),
                 "Correct the cause, or stop that node. It cannot replace a failed member.");
    } else if (node.state == WaitingNode::State::kWaiting && !node.reason.empty()) {
      AddFinding(check, kNotice, node.name,
                 fmt::format("{} is waiting to join: {}.", node.name, node.reason),
                 "If this lasts, read its log and the leader's.");
    }
  }
  return check;
}

Check CheckTolerance(const Cluster& cluster, const Quorum& quorum) {
  if (!quorum.works || quorum.following < quorum.needed || !cluster.has_member_list) {
    return {"tolerance", Result::kUnknown, "The number of tolerated failures needs a quorum."};
  }
  // A voter acknowledges no write until it has the earlier ones. A repair keeps the member's log.
  const int64_t catching_up = std::ranges::count_if(cluster.members, [](const Member& member) {
    return member.votes && member.leader != 0 && !member.is_stalled && member.catch_up &&
           member.catch_up->kind != CatchUp::Kind::kRepair;
  });
  const int64_t joining = std::ranges::count_if(cluster.members, [](const Member& member) {
    return !member.votes && !member.is_replica && member.catch_up;
  });
  const int64_t working = quorum.following - catching_up;
  const int64_t tolerated = std::max<int64_t>(working - quorum.needed, 0);
  std::string summary =
      tolerated == 0 ? "A cluster of one voting member tolerates no failure."
                     : fmt::format("The cluster tolerates {}.", Counted(tolerated, "failure"));
  if (const std::vector<std::string> spares = SparesOf(cluster); !spares.empty()) {
    summary += fmt::format(" Waiting as spares: {}.", fmt::join(spares, ", "));
  }
  Check check = Passed("tolerance", summary);
  if (tolerated == 0 && quorum.voters > 1) {
    AddFinding(check, kNotice, "",
               fmt::format("The cluster tolerates no failure: {} of {} voting members work, and a "
                           "quorum is {}.",
                           working, quorum.voters, quorum.needed),
               quorum.following < quorum.voters
                   ? "Repair the failed members before you restart or remove another one."
               : catching_up + joining > 0
                   ? "Wait until all have caught up before you restart or remove one."
                   : "Add a third voting member.");
  }
  if (quorum.voters < cluster.target_size) {
    AddFinding(check, kNotice, "",
               fmt::format("The cluster has {}, and its target size is {}.",
                           Counted(quorum.voters, "voting member"), cluster.target_size),
               quorum.voters + joining >= cluster.target_size
                   ? "Wait until the new members have caught up."
                   : "Start more nodes with the same --join, or run `conclavectl cluster resize`.");
  }
  return check;
}

std::string RemedyForNoSpace(const Cluster& cluster, const Alarm& alarm) {
  if (alarm.is_disk_full) {
    return "Free space on its disk, or enlarge the disk. The alarm then clears by itself.";
  }
  if (alarm.is_automatic) {
    return std::string(kShrinkStore) + " The alarm then clears by itself." + ZnodeAdvice(cluster);
  }
  return "Check its disk space and its quota. To free space, delete keys and run `conclavectl "
         "compaction REVISION`, and with etcd also `conclavectl defrag --cluster`. Then run "
         "`conclavectl alarm disarm`." +
         ZnodeAdvice(cluster);
}

Check CheckAlarms(const Cluster& cluster) {
  Check check = Passed("alarms", "No alarm is raised.");
  for (const Alarm& alarm : cluster.alarms) {
    const auto member = std::ranges::find(cluster.members, alarm.member, &Member::id);
    const std::string name = member == cluster.members.end() ? "" : member->name;
    if (alarm.type == Alarm::Type::kNoSpace) {
      AddFinding(
          check, kOutage, name,
          fmt::format("{} has the alarm NOSPACE, so the cluster rejects puts{}.",
                      name.empty() ? "A member" : name,
                      cluster.has_tree ? ", and ZooKeeper's create, setData and setACL" : ""),
          RemedyForNoSpace(cluster, alarm));
    } else if (alarm.is_automatic && !name.empty()) {
      AddFinding(check, kFault, name,
                 fmt::format("{} has the alarm CORRUPT, and is quarantined.", name),
                 alarm.is_contradicted
                     ? "It is not repaired, because it has writes that the cluster has lost. "
                       "Follow the remedy of the check `history`."
                     : "It repairs itself from the leader. If the alarm stays, read its log.");
    } else {
      AddFinding(check, kOutage, name,
                 "The alarm CORRUPT is raised, so the cluster rejects writes.",
                 "If a member has corrupt data, follow the remedy for that. Otherwise compare the "
                 "members with `conclavectl endpoint hashkv --cluster`, replace a corrupt one, and "
                 "run `conclavectl alarm disarm`.");
    }
  }
  return check;
}

std::string CatchUpText(const Member& member) {
  const CatchUp& catch_up = *member.catch_up;
  const bool is_measured = !catch_up.progress.empty();
  const char* const activity = catch_up.kind == CatchUp::Kind::kLog ? "is catching up from the log"
                               : catch_up.kind == CatchUp::Kind::kRepair
                                   ? "is being repaired from a snapshot"
                               : is_measured ? "is catching up from a snapshot"
                                             : "is behind, and needs a snapshot";
  return fmt::format("{} {}{}{}.", member.name, activity, is_measured ? ": " : "",
                     catch_up.progress);
}

Check CheckLag(const Cluster& cluster) {
  Check check = Passed("lag", "All members are up to date.");
  uint64_t committed = 0;
  for (const Member& member : cluster.members) committed = std::max(committed, member.commit_index);
  for (const Member& member : cluster.members) {
    if (member.catch_up) {
      AddFinding(check, kFault, member.name, CatchUpText(member),
                 "Wait for it. If it does not catch up, read its log, and check its disk, its CPU "
                 "and its network.");
      continue;
    }
    const uint64_t lag = committed - std::min(committed, member.applied_index);
    if (!member.has_figures || lag <= kLagEntriesMax) continue;
    AddFinding(check, kFault, member.name,
               fmt::format("{} is {} log entries behind.", member.name, lag),
               "If it does not catch up, check its disk, its CPU and its network.");
  }
  return NotCheckedOn(check, MembersWithoutFigures(cluster));
}

Check CheckQuota(const Cluster& cluster) {
  Check check = Passed("quota", "");
  std::optional<int64_t> highest;
  for (const Member& member : cluster.members) {
    if (member.quota_bytes <= 0) continue;
    const int64_t percent = 100 * member.used_bytes / member.quota_bytes;
    highest = std::max(highest.value_or(0), percent);
    if (percent < kQuotaWarningPercent) continue;
    AddFinding(check, kFault, member.name,
               fmt::format("{} uses {}% of its quota.", member.name, percent),
               kShrinkStore + ZnodeAdvice(cluster));
  }
  if (!highest) return Skipped("quota", "The quota is disabled.");
  if (check.findings.empty())
    check.summary = fmt::format("The store uses {}% of its quota.", *highest);
  return NotCheckedOn(check, MembersWithoutFigures(cluster));
}

}  // namespace

std::vector<Check> CheckHealth(const Cluster& cluster) {
  const Quorum quorum = QuorumOf(cluster);
  return {CheckQuorum(cluster),
          CheckMembers(cluster, quorum),
          CheckTolerance(cluster, quorum),
          CheckAlarms(cluster),
          CheckLag(cluster),
          CheckQuota(cluster)};
}

}  // namespace conclave::health
