// The checks of each member's connections, disk, data, version and clock.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

// docs/reference/diagnostics.md lists these limits.
constexpr int64_t kSlowSyncMs = 100;
constexpr int64_t kDefaultQuotaBytes = int64_t{2} << 30;
constexpr int64_t kClockOffsetMsMax = 1000;
constexpr int64_t kPressureReportedSeconds = 3600;

// Finds broken links between voters that both answer. They can stall the next election.
Check CheckNetwork(const ClusterFacts& facts) {
  const int64_t voters = std::ranges::count(facts.members, true, &MemberFacts::votes);
  if (voters == 1) return Skipped("network", "The cluster has one voting member.");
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
      AddFinding(check, health::kNotice, "",
                 fmt::format("{} and {} are not connected to each other.", a.name, b.name),
                 "Check the firewall, the peer URLs and the peer certificates of both members.");
    }
  }
  if (check.findings.empty() && checked < voters) {
    check.result = health::Result::kUnknown;
    check.summary =
        fmt::format("Only {} of {} voting members reported their connections.", checked, voters);
  }
  return check;
}

Check CheckDisks(const ClusterFacts& facts) {
  Check check = Passed("disk", "The disks sync quickly, and have free space.");
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    const int64_t sync_ms = member.vitals->median_sync_microseconds() / 1000;
    if (sync_ms >= kSlowSyncMs) {
      AddFinding(check, health::kNotice, member.name,
                 fmt::format("{} takes {} ms to sync its WAL.", member.name, sync_ms),
                 "Stop other writers on its disk, or move --wal-dir to a faster one.");
    }
    if (member.vitals->wal_hung_seconds() > 0) {
      AddFinding(check, member.is_replica ? health::kFault : health::kDanger, member.name,
                 fmt::format("The disk of {} has completed no write for {} s.", member.name,
                             member.vitals->wal_hung_seconds()),
                 "Check its storage. The member continues by itself if the disk responds again.");
    }
    if (member.vitals->disk_stalled()) {
      AddFinding(
          check, member.is_replica ? health::kFault : health::kDanger, member.name,
          fmt::format("The disk of {} is full, so it stores no writes and serves no clients.",
                      member.name),
          "Free space or inodes on the disk, or enlarge it. A snapshot needs space for a second "
          "store. "
          "The member then catches up by itself. If its own "
          "data fills the disk, see \"Full disk\" in troubleshooting.md.");
    } else if (member.vitals->low_disk_space()) {
      AddFinding(
          check, member.is_replica ? health::kFault : health::kDanger, member.name,
          fmt::format("The disk of {} is {}full.", member.name, member.is_replica ? "nearly " : ""),
          "Free space on the disk, or enlarge it.");
    }
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

// Nodes that have all lost their data form a new cluster, which looks like an installation.
Check CheckData(const ClusterFacts& facts) {
  constexpr std::string_view kAdvice =
      "If you expected data, check that the data volumes are mounted.";
  // The tree has keys of its own, and each session adds a revision.
  if (facts.tree) {
    const int64_t keys = facts.keys - facts.tree->keys;
    return Passed("data", keys == 0 && facts.tree->nodes == 0
                              ? fmt::format("No client has a key or a znode. {}", kAdvice)
                              : fmt::format("The store has {} and {}.", Counted(keys, "etcd key"),
                                            Counted(facts.tree->nodes, "znode")));
  }
  if (facts.revision > 1)
    return Passed("data", fmt::format("The store has {}.", Counted(facts.keys, "key")));
  return Passed("data", fmt::format("No key has been written yet. {}", kAdvice));
}

void AddPressureFinding(const MemberFacts& member, Check& check) {
  if (!member.vitals || !member.vitals->has_pressure_compaction()) return;
  const auto& last = member.vitals->pressure_compaction();
  if (last.seconds_ago() >= kPressureReportedSeconds) return;
  AddFinding(
      check, health::kNotice, member.name,
      fmt::format("{} compacted the history up to revision {}, because its {} was nearly full.",
                  member.name, last.revision(), last.for_disk() ? "disk" : "quota"),
      fmt::format("{}, or set an --auto-compaction-retention whose history fits.",
                  last.for_disk() ? "Enlarge the disk" : "Raise --quota-backend-bytes"));
}

// Kubernetes compacts by itself, so a missing flag is a finding only when the history is large.
Check CheckCompaction(const ClusterFacts& facts) {
  std::vector<std::string> automatic;
  std::vector<std::string> for_tree;  // they compact only because the tree is enabled
  std::vector<std::string> manual;
  bool under_pressure = false;
  for (const MemberFacts& member : facts.members) {
    if (!member.votes || !member.vitals) continue;
    // With the tree, only a retention of 0 turns off compaction, and then also under pressure.
    // Release 0a9ce963 does not report that, so it is assumed to have the default.
    const bool may_compact =
        member.vitals->compacts_under_pressure() || !member.vitals->has_zookeeper();
    auto& others = facts.tree && may_compact ? for_tree : manual;
    (member.vitals->auto_compaction() ? automatic : others).push_back(member.name);
    under_pressure = under_pressure || member.vitals->compacts_under_pressure();
  }
  const char* without_retention = under_pressure ? "on when space is short" : "off";
  if (!for_tree.empty()) without_retention = "on for the ZooKeeper tree, and keeps 5 minutes";
  Check check =
      Passed("compaction", fmt::format("The history has {}, and automatic compaction is {}.",
                                       Counted(facts.uncompacted_revisions, "revision"),
                                       automatic.empty() ? without_retention : "on"));
  for (const MemberFacts& member : facts.members) AddPressureFinding(member, check);
  constexpr char kSameRetention[] = "Set the same --auto-compaction-retention on all members.";
  if (!automatic.empty() && !for_tree.empty()) {
    AddFinding(check, health::kNotice, "",
               fmt::format("No retention is set on {}. Such a leader keeps only 5 minutes of "
                           "history, because the ZooKeeper tree is enabled.",
                           fmt::join(for_tree, ", ")),
               kSameRetention);
  }
  if ((!automatic.empty() || !for_tree.empty()) && !manual.empty()) {
    AddFinding(check, health::kNotice, "",
               fmt::format("Automatic compaction is off on {}. It runs only on the leader.",
                           fmt::join(manual, ", ")),
               kSameRetention);
  }
  const int64_t quota = facts.quota_bytes > 0 ? facts.quota_bytes : kDefaultQuotaBytes;
  const bool is_large = facts.kept_bytes >= static_cast<uint64_t>(quota / 4);
  if (automatic.empty() && !under_pressure && is_large &&
      facts.uncompacted_revisions > 2 * facts.keys) {
    AddFinding(
        check, health::kNotice, "",
        fmt::format("The store keeps {} for {}, and automatic compaction is off.",
                    Counted(facts.uncompacted_revisions, "revision"), Counted(facts.keys, "key")),
        "Run `conclavectl compaction REVISION`, and set --auto-compaction-retention on all "
        "members.");
  }
  return check;
}

Check CheckVersions(const ClusterFacts& facts) {
  std::map<std::string, std::vector<std::string>> members_by_version;
  for (const MemberFacts& member : facts.members) {
    if (member.status && member.vitals) {
      std::string build = member.vitals->version();
      if (!member.vitals->commit().empty()) build += fmt::format(" ({})", member.vitals->commit());
      members_by_version[fmt::format("Conclave {} with API {}", build, member.status->version())]
          .push_back(member.name);
    } else if (member.is_earlier_release) {
      members_by_version["an earlier release"].push_back(member.name);
    }
  }
  std::vector<std::string> groups;
  groups.reserve(members_by_version.size());
  for (const auto& [version, names] : members_by_version) {
    groups.push_back(fmt::format("{} on {}", version, fmt::join(names, ", ")));
  }
  Check check = Passed("versions", "");
  if (groups.size() == 1) {
    check.summary = fmt::format("All members run {}.", members_by_version.begin()->first);
  } else if (groups.size() > 1) {
    AddFinding(check, health::kNotice, "",
               fmt::format("The members' versions differ: {}.", fmt::join(groups, "; ")),
               "Finish the rolling upgrade, as upgrading.md describes.");
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

// Compares with the median, because the diagnosing member's own clock may be the wrong one.
Check CheckClocks(const ClusterFacts& facts) {
  if (facts.members.size() == 1) return Skipped("clocks", "The cluster has one member.");
  Check check = Passed("clocks", "The members' clocks agree.");
  std::vector<int64_t> offsets;
  for (const MemberFacts& member : facts.members) {
    if (member.vitals) offsets.push_back(member.clock_offset_ms);
  }
  std::ranges::sort(offsets);
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    const int64_t offset = member.clock_offset_ms - offsets[offsets.size() / 2];
    if (std::abs(offset) <= kClockOffsetMsMax) continue;
    AddFinding(check, health::kNotice, member.name,
               fmt::format("The clock of {} is {} s {} the others.", member.name,
                           (std::abs(offset) + 500) / 1000, offset > 0 ? "ahead of" : "behind"),
               "Synchronize the clocks with NTP. Certificates and signed tokens depend on them.");
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

}  // namespace

std::vector<Check> ResourceChecks(const ClusterFacts& facts) {
  return {CheckNetwork(facts),    CheckDisks(facts),    CheckData(facts),
          CheckCompaction(facts), CheckVersions(facts), CheckClocks(facts)};
}

}  // namespace conclave::server::diagnosis
