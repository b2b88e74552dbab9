// The checks of settings and data through which one failure would stop the whole cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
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

}  // namespace

std::vector<Check> ContainmentChecks(const ClusterFacts& facts,
                                     const conclavepb::RosterResponse& roster) {
  return {CheckZones(facts), CheckSpares(facts, roster), CheckLeases(facts)};
}

}  // namespace conclave::server::diagnosis
