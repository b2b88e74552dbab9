// The checks of settings and data through which one failure would stop the whole cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

Check CheckZones(const ClusterFacts& facts) {
  const auto voters = std::ranges::count(facts.members, true, &MemberFacts::votes);
  std::map<std::string, std::vector<std::string>> by_zone;
  std::vector<std::string> unknown;
  for (const MemberFacts& member : facts.members) {
    if (!member.votes) continue;
    const bool has_zone = member.vitals && !member.vitals->zone().empty();
    (has_zone ? by_zone[member.vitals->zone()] : unknown).push_back(member.name);
  }
  if (voters < 3) return Skipped("zones", "The cluster has fewer than three voting members.");
  if (by_zone.empty()) return Skipped("zones", "No voting member has --zone.");
  Check check = Passed("zones", unknown.empty() ? "The quorum survives the loss of any zone." : "");
  for (const auto& [zone, names] : by_zone) {
    if (voters - std::ssize(names) > voters / 2) continue;
    AddFinding(
        check, health::kNotice, "",
        fmt::format("Zone {} has {} of the {} voters ({}), so its loss would cost the quorum.",
                    zone, names.size(), voters, fmt::join(names, ", ")),
        "Start a spare in another zone, then run `conclavectl member remove` for one of "
        "these voters.");
  }
  return NotCheckedOn(check, unknown);
}

// The smallest quota among the voters raises NOSPACE for all.
Check CheckSpares(const ClusterFacts& facts, const conclavepb::RosterResponse& roster) {
  const auto spares = std::ranges::count_if(roster.waiting(), &conclavepb::WaitingNode::spare);
  if (spares == 0) return Skipped("spares", "No spare is ready.");
  Check check = Passed("spares", fmt::format("{} can replace a voter.", Counted(spares, "spare")));
  int64_t quota = INT64_MAX;
  for (const MemberFacts& member : facts.members) {
    if (!member.votes || !member.status || member.status->dbsizequota() <= 0) continue;
    quota = std::min(quota, member.status->dbsizequota());
  }
  for (const conclavepb::WaitingNode& node : roster.waiting()) {
    const bool is_smaller = node.quota_bytes() != 0 && std::cmp_less(node.quota_bytes(), quota);
    if (!node.spare() || !is_smaller) continue;
    AddFinding(check, health::kNotice, node.name(),
               fmt::format("The spare {} would lower the cluster's quota to {} bytes.", node.name(),
                           node.quota_bytes()),
               "Restart it with the --quota-backend-bytes of the voters.");
  }
  return check;
}

Check CheckLeases(const ClusterFacts& facts) {
  // The member with the least memory reports the highest percentage.
  std::map<int64_t, std::pair<conclavepb::MemberVitals::LargeLease, std::string>> worst;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    for (const auto& lease : member.vitals->large_leases()) {
      auto& known = worst[lease.id()];
      if (lease.percent() > known.first.percent()) known = {lease, member.name};
    }
  }
  Check check = Passed("leases", "Each lease can be revoked within the memory limit.");
  for (const auto& [id, found] : worst) {
    const auto& [lease, member] = found;
    // Concurrent puts can pass the limit a little.
    const bool is_too_large = lease.percent() > 110;
    AddFinding(check, is_too_large ? health::kDanger : health::kNotice, "",
               fmt::format("Lease {:016x} has {}, which is {}% of what {} can revoke within its "
                           "memory limit.",
                           id, Counted(lease.keys(), "key"), lease.percent(), member),
               is_too_large ? "Keep the lease alive until you have deleted its keys in parts, or "
                              "raised the memory limit."
                            : "Attach further keys to other leases, because puts fail at 100%.");
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

using conclavepb::QuotaUsage;

std::string NameOfQuota(const QuotaUsage& quota) {
  return fmt::format("the {} \"{}\"", quota.is_zookeeper() ? "ZooKeeper path" : "prefix",
                     quota.name());
}

void AddFindingIfNearlyFull(Check& check, const QuotaUsage& quota) {
  constexpr int64_t kNearlyFullPercent = 80;
  const auto percent = [](int64_t use, int64_t limit) {
    return limit == 0 ? 0 : 100 * use / limit;
  };
  const int64_t of_keys = percent(quota.keys(), quota.keys_limit());
  const int64_t of_bytes = percent(quota.bytes(), quota.bytes_limit());
  if (std::max(of_keys, of_bytes) < kNearlyFullPercent) return;
  const std::string use = of_keys >= of_bytes
                              ? fmt::format("{} of {} {}", quota.keys(), quota.keys_limit(),
                                            quota.is_zookeeper() ? "nodes" : "keys")
                              : fmt::format("{} of {} bytes", quota.bytes(), quota.bytes_limit());
  AddFinding(check, health::kNotice, "",
             fmt::format("The quota of {} is {}% used: {}.", NameOfQuota(quota),
                         std::max(of_keys, of_bytes), use),
             "Delete data there, or raise the quota in --rate-limits-file. `conclavectl usage` "
             "shows what takes the space.");
}

// Each member enforces its own file, so the weakest one decides what a client can store.
Check CheckPrefixQuotas(const ClusterFacts& facts) {
  std::map<std::string, std::map<std::string, const QuotaUsage*>> by_quota_and_member;
  std::vector<std::string> reporting;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    reporting.push_back(member.name);
    for (const QuotaUsage& quota : member.vitals->quotas()) {
      by_quota_and_member[NameOfQuota(quota)][member.name] = &quota;
    }
  }
  if (by_quota_and_member.empty()) return Skipped("prefix-quotas", "No member has a quota.");
  Check check = Passed("prefix-quotas", "All members have the same quotas, and none is 80% used.");
  for (const auto& [name, by_member] : by_quota_and_member) {
    const auto reports = by_member | std::views::values;
    const QuotaUsage& fullest = *std::ranges::max(reports, {}, &QuotaUsage::bytes);
    AddFindingIfNearlyFull(check, fullest);
    std::vector<std::string> lacking = reporting;
    std::erase_if(lacking, [&](const std::string& member) { return by_member.contains(member); });
    const bool differs = std::ranges::any_of(reports, [&fullest](const QuotaUsage* quota) {
      return quota->keys_limit() != fullest.keys_limit() ||
             quota->bytes_limit() != fullest.bytes_limit();
    });
    if (lacking.empty() && !differs) continue;
    AddFinding(
        check, health::kNotice, "",
        lacking.empty() ? fmt::format("The members have different quotas for {}.", name)
                        : fmt::format("Writes through {} are not limited by the quota of {}.",
                                      fmt::join(lacking, ", "), name),
        "Give all members the same --rate-limits-file, and check their logs for errors in it.");
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

}  // namespace

std::vector<Check> ContainmentChecks(const ClusterFacts& facts,
                                     const conclavepb::RosterResponse& roster) {
  return {CheckZones(facts), CheckSpares(facts, roster), CheckLeases(facts),
          CheckPrefixQuotas(facts)};
}

}  // namespace conclave::server::diagnosis
