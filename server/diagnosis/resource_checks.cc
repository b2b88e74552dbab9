// The checks of each member's speed, space, version, certificates and clock.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/credentials/expiry_text.h"
#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

// docs/operations/doctor.md lists these limits.
constexpr uint64_t kLagEntriesMax = 5000;
constexpr int64_t kSlowSyncMs = 100;
constexpr int64_t kQuotaWarningPercent = 80;
constexpr int64_t kDefaultQuotaBytes = int64_t{2} << 30;
constexpr int64_t kClockOffsetMsMax = 1000;

enum class Source { kStatus, kVitals };

// Makes a check without findings unknown if a member has not reported what the check reads.
Check WithGaps(Check check, const ClusterFacts& facts, Source source) {
  std::vector<std::string> missing;
  for (const MemberFacts& member : facts.members) {
    if (source == Source::kStatus ? !member.status : !member.vitals) missing.push_back(member.name);
  }
  if (missing.empty() || check.result() == Check::SKIPPED) return check;
  check.set_result(std::max(check.result(), Check::UNKNOWN));
  check.set_summary(fmt::format("Not checked on {}.", fmt::join(missing, ", ")));
  return check;
}

Check CheckLag(const ClusterFacts& facts) {
  Check check = Passed("lag", "All members are up to date.");
  uint64_t committed = 0;
  for (const MemberFacts& member : facts.members) {
    if (member.status) committed = std::max(committed, member.status->raftindex());
  }
  for (const MemberFacts& member : facts.members) {
    if (!member.status) continue;
    const uint64_t lag = committed - std::min(committed, member.status->raftappliedindex());
    if (lag <= kLagEntriesMax) continue;
    AddFinding(check, Check::WARNING, member.name,
               fmt::format("{} is {} log entries behind.", member.name, lag),
               "If it does not catch up, check its disk, its CPU and its network.");
  }
  return WithGaps(check, facts, Source::kStatus);
}

Check CheckDisks(const ClusterFacts& facts) {
  Check check = Passed("disk", "The disks sync quickly, and have free space.");
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    const int64_t sync_ms = member.vitals->median_sync_microseconds() / 1000;
    if (sync_ms >= kSlowSyncMs) {
      AddFinding(check, Check::WARNING, member.name,
                 fmt::format("{} takes {} ms to sync its WAL.", member.name, sync_ms),
                 "Stop other writers on its disk, or move --wal-dir to a faster one.");
    }
    if (member.vitals->low_disk_space()) {
      AddFinding(check, member.is_replica ? Check::WARNING : Check::CRITICAL, member.name,
                 fmt::format("The disk of {} is full.", member.name),
                 "Free space on the disk, or enlarge it.");
    }
  }
  return WithGaps(check, facts, Source::kVitals);
}

Check CheckQuota(const ClusterFacts& facts) {
  Check check = Passed("quota", "");
  std::optional<int64_t> highest;
  for (const MemberFacts& member : facts.members) {
    if (!member.status || member.status->dbsizequota() <= 0) continue;
    // A status caps its size at that of the files, which are compressed. The quota does not.
    const int64_t used = member.vitals ? member.vitals->kept_bytes() : member.status->dbsizeinuse();
    const int64_t percent = 100 * used / member.status->dbsizequota();
    highest = std::max(highest.value_or(0), percent);
    if (percent < kQuotaWarningPercent) continue;
    AddFinding(check, Check::WARNING, member.name,
               fmt::format("{} uses {}% of its quota.", member.name, percent),
               "Find large prefixes with `conclavectl usage`, delete keys and run `conclavectl "
               "compaction REVISION`, or raise --quota-backend-bytes.");
  }
  if (!highest) return Skipped("quota", "The quota is disabled.");
  if (check.findings().empty()) {
    check.set_summary(fmt::format("The store uses {}% of its quota.", *highest));
  }
  return WithGaps(check, facts, Source::kStatus);
}

// Kubernetes compacts by itself, so a missing flag is a finding only when the history is large.
Check CheckCompaction(const ClusterFacts& facts) {
  std::vector<std::string> automatic;
  std::vector<std::string> manual;
  for (const MemberFacts& member : facts.members) {
    if (!member.votes || !member.vitals) continue;
    (member.vitals->auto_compaction() ? automatic : manual).push_back(member.name);
  }
  Check check =
      Passed("compaction", fmt::format("The history has {}, and automatic compaction is {}.",
                                       Counted(facts.uncompacted_revisions, "revision"),
                                       automatic.empty() ? "off" : "on"));
  if (!automatic.empty() && !manual.empty()) {
    AddFinding(check, Check::WARNING, "",
               fmt::format("Automatic compaction is off on {}. It runs only on the leader.",
                           fmt::join(manual, ", ")),
               "Set the same --auto-compaction-retention on all members.");
  }
  const int64_t quota = facts.quota_bytes > 0 ? facts.quota_bytes : kDefaultQuotaBytes;
  const bool is_large = facts.kept_bytes >= static_cast<uint64_t>(quota / 4);
  if (automatic.empty() && is_large && facts.uncompacted_revisions > 2 * facts.keys) {
    AddFinding(
        check, Check::WARNING, "",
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
    check.set_summary(fmt::format("All members run {}.", members_by_version.begin()->first));
  } else if (groups.size() > 1) {
    AddFinding(check, Check::WARNING, "",
               fmt::format("The members' versions differ: {}.", fmt::join(groups, "; ")),
               "Finish the rolling upgrade, as upgrading.md describes.");
  }
  return WithGaps(check, facts, Source::kVitals);
}

Check CheckCertificates(const ClusterFacts& facts) {
  Check check = Passed("certificates", "");
  std::optional<int64_t> fewest_days;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    std::set<std::string> errors;  // the ports usually share their files
    for (const auto& certificate : member.vitals->certificates()) {
      const std::string& error = certificate.reload_error();
      if (!error.empty() && errors.insert(error).second) {
        AddFinding(check, Check::WARNING, member.name,
                   fmt::format("{} cannot reload its TLS files, and keeps the previous ones: {}.",
                               member.name, error),
                   "Correct the files, and let the member's user read them. Until then, do not "
                   "restart the member or continue a CA rotation.");
      }
      const int64_t left = certificate.expiry_seconds() - facts.now_seconds;
      const int64_t days = left / credentials::kDaySeconds;
      fewest_days = std::min(fewest_days.value_or(days), days);
      const std::string when = credentials::ExpiryWarning(left);
      if (when.empty()) continue;
      AddFinding(check, left <= 0 ? Check::CRITICAL : Check::WARNING, member.name,
                 fmt::format("The {} certificate of {} {}.", certificate.use(), member.name, when),
                 "Renew it, as \"Certificate expiry\" in tls.md describes.");
    }
  }
  if (!fewest_days) return Skipped("certificates", "TLS is not in use.");
  if (check.findings().empty()) {
    check.set_summary(fmt::format("The first certificate expires in {} days.", *fewest_days));
  }
  return WithGaps(check, facts, Source::kVitals);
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
    AddFinding(check, Check::WARNING, member.name,
               fmt::format("The clock of {} is {} s {} the others.", member.name,
                           (std::abs(offset) + 500) / 1000, offset > 0 ? "ahead of" : "behind"),
               "Synchronize the clocks with NTP. Certificates and signed tokens depend on them.");
  }
  return WithGaps(check, facts, Source::kVitals);
}

}  // namespace

std::vector<Check> ResourceChecks(const ClusterFacts& facts) {
  return {CheckLag(facts),      CheckDisks(facts),        CheckQuota(facts), CheckCompaction(facts),
          CheckVersions(facts), CheckCertificates(facts), CheckClocks(facts)};
}

}  // namespace conclave::server::diagnosis
