#include "client/ctl/status/summary.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace conclave::ctl {
namespace {

constexpr const char* kTimeoutAdvice =
    "If authentication is enabled, pass --user, because a member without a quorum answers no other "
    "caller. Otherwise check the member's log, or allow more time with --command-timeout.";

constexpr std::uint64_t kLagLimit =
    5000;  // etcd rejects requests at a member that is this far back
constexpr double kQuotaWarningShare = 0.8;
constexpr char kFreeSpace[] =
    "Delete keys that you do not need and run `conclavectl compaction REVISION`, or raise "
    "--quota-backend-bytes.";

// Parses "memberID:123 alarm:NOSPACE", which is how a status lists an alarm among its errors.
std::optional<ClusterAlarm> ParseAlarm(const std::string& error, const ClusterFacts& facts) {
  ClusterAlarm alarm;
  std::uint64_t id = 0;
  const std::vector<std::string> words = absl::StrSplit(error, ' ');
  for (const std::string& word : words) {
    const std::string value = word.substr(word.find(':') + 1);
    if (word.starts_with("alarm:")) alarm.type = value;
    if (word.starts_with("memberID:") && !absl::SimpleAtoi(value, &id)) return std::nullopt;
  }
  if (alarm.type.empty()) return std::nullopt;
  const auto member = std::ranges::find(facts.members, id, &MemberSample::id);
  if (id == 0) return alarm;
  alarm.member = member == facts.members.end() ? fmt::format("{:x}", id) : DisplayName(*member);
  return alarm;
}

ClusterProblem AlarmProblem(const ClusterAlarm& alarm, bool is_conclave) {
  if (alarm.type == "NOSPACE") {
    return {ClusterHealth::kUnavailable,
            fmt::format("{} is out of space, so the cluster rejects writes.",
                        alarm.member.empty() ? "A member" : alarm.member),
            std::string(kFreeSpace) +
                " Free disk space if the disk is full. etcd also needs `conclavectl defrag "
                "--cluster` and `conclavectl alarm disarm`."};
  }
  if (alarm.type == "CORRUPT" && is_conclave && !alarm.member.empty()) {
    return {ClusterHealth::kDegraded,
            fmt::format("{} has corrupt data and is quarantined.", alarm.member),
            "It repairs itself from the leader. If the alarm stays, read that member's log."};
  }
  if (alarm.type == "CORRUPT") {
    return {ClusterHealth::kUnavailable,
            "The members' data differs, so the cluster rejects writes.",
            "Compare them with `conclavectl endpoint hashkv --cluster`, and replace the corrupt "
            "member."};
  }
  return {ClusterHealth::kDegraded, fmt::format("{} has the alarm {}.", alarm.member, alarm.type),
          "Read that member's log."};
}

void AddAlarms(const ClusterFacts& facts, ClusterSummary& summary) {
  std::set<std::pair<std::string, std::string>> seen;
  for (const MemberSample& member : facts.members) {
    // A member that is cut off may still list an alarm that the cluster has cleared.
    if (!member.status || (member.status->leader() == 0 && facts.quorum_error.empty())) continue;
    const bool is_conclave = member.counts && !member.counts->conclave_version.empty();
    for (const std::string& error : member.status->errors()) {
      const std::optional<ClusterAlarm> alarm = ParseAlarm(error, facts);
      if (alarm && seen.emplace(alarm->type, alarm->member).second) {
        summary.alarms.push_back(*alarm);
        summary.problems.push_back(AlarmProblem(*alarm, is_conclave));
      } else if (!alarm && !error.ends_with("no leader")) {
        summary.problems.push_back({ClusterHealth::kDegraded,
                                    fmt::format("{} reports: {}", DisplayName(member), error),
                                    "Read that member's log."});
      }
    }
  }
}

ClusterProblem QuorumProblem(const ClusterFacts& facts) {
  std::size_t voters = 0;
  std::size_t answering = 0;
  for (const MemberSample& member : facts.members) {
    if (member.is_learner) continue;
    ++voters;
    if (member.status) ++answering;
  }
  const std::size_t needed = voters / 2 + 1;
  if (facts.has_member_list && answering < needed) {
    return {ClusterHealth::kUnavailable,
            fmt::format("No quorum: {} of {} voting members can be reached, and writes need {}.",
                        answering, voters, needed),
            "Start the stopped members, or repair the network. Only if they are lost for good, "
            "see \"The quorum is lost\" in disaster-recovery.md."};
  }
  return {ClusterHealth::kUnavailable,
          fmt::format("A read that needs a quorum failed: {}.", facts.quorum_error),
          "An election takes a few seconds. If this lasts, check that the members can reach each "
          "other's peer URLs, and read their logs."};
}

void AddMemberProblems(const MemberView& view, bool has_quorum,
                       std::vector<ClusterProblem>& problems) {
  const MemberSample& member = view.sample;
  const std::string name = DisplayName(member);
  const auto add = [&problems](std::string text, std::string advice) {
    problems.push_back({ClusterHealth::kDegraded, std::move(text), std::move(advice)});
  };
  if (!member.status && member.endpoint.empty()) {
    return add(fmt::format("{} was added, but has not started.", name),
               fmt::format("Start it, or run `conclavectl member remove {:x}`. If it is running, "
                           "look for the cause in its log.",
                           member.id));
  }
  if (!member.status) {
    return add(fmt::format("{}: {}.", name, member.error),
               "Check that the member is running, and that this machine can reach its address.");
  }
  if (has_quorum && member.status->leader() == 0) {
    add(fmt::format("{} is cut off from the leader.", name),
        "Check the network between its peer URL and the other members.");
  } else if (view.lag > kLagLimit) {
    add(fmt::format("{} is {} log entries behind.", name, view.lag),
        "If it does not catch up, check its disk and its network.");
  }
  const StoreUsage usage = StoreUsageOf(member);
  if (!usage.quota) return;
  const double share = static_cast<double>(usage.bytes) / static_cast<double>(*usage.quota);
  if (share >= kQuotaWarningShare) {
    add(fmt::format("{} uses {:.0f}% of its quota.", name, share * 100), kFreeSpace);
  }
}

// Reports entries of --endpoints that do not lead to a member of this cluster.
void AddEndpointProblems(const ClusterFacts& facts, ClusterSummary& summary) {
  for (const MemberSample& endpoint : facts.endpoints) {
    const bool is_member =
        std::ranges::find(facts.members, endpoint.id, &MemberSample::id) != facts.members.end();
    if (endpoint.status && !is_member) {
      summary.problems.push_back(
          {ClusterHealth::kDegraded,
           fmt::format("{} answers, but is not a member of this cluster.", endpoint.endpoint),
           "Name the members of one cluster only in --endpoints."});
    } else if (!endpoint.status && summary.view.answering == facts.members.size()) {
      summary.problems.push_back({ClusterHealth::kHealthy, endpoint.error + ".",
                                  "All members answer at other addresses. Correct --endpoints."});
    }
  }
}

}  // namespace

std::string DisplayName(const MemberSample& member) {
  if (!member.name.empty()) return member.name;
  return member.endpoint.empty() ? fmt::format("{:x}", member.id) : member.endpoint;
}

StoreUsage StoreUsageOf(const MemberSample& member) {
  // etcd's quota limits the file, and Conclave's the data in use. This metric is right for both.
  const bool has_size = member.counts && member.counts->store_bytes > 0;
  StoreUsage usage{.bytes = has_size ? static_cast<std::uint64_t>(member.counts->store_bytes)
                                     : static_cast<std::uint64_t>(member.status->dbsizeinuse())};
  if (member.status->dbsizequota() > 0) {
    usage.quota = static_cast<std::uint64_t>(member.status->dbsizequota());
  } else if (member.counts && member.counts->quota_bytes >= 1 &&
             std::isfinite(member.counts->quota_bytes)) {
    usage.quota = static_cast<std::uint64_t>(member.counts->quota_bytes);  // etcd before 3.6
  }
  return usage;
}

std::string ServerVersionOf(const MemberSample& member) {
  if (!member.counts) return "API " + member.status->version();
  const std::string& conclave = member.counts->conclave_version;
  return conclave.empty() ? "etcd " + member.status->version() : "Conclave " + conclave;
}

ClusterSummary Summarize(const ClusterFacts& facts) {
  ClusterSummary summary{.view = Compare({}, facts.members),
                         .authentication = facts.authentication};
  if (summary.view.answering == 0) {
    summary.health = ClusterHealth::kUnknown;
    for (const MemberSample& endpoint : facts.endpoints) {
      const bool names_it = endpoint.error.find(endpoint.endpoint) != std::string::npos;
      // The usual advice after a timeout is to run this command.
      const bool is_circular = endpoint.advice.find("conclavectl status") != std::string::npos;
      summary.problems.push_back({ClusterHealth::kUnknown,
                                  (names_it ? "" : endpoint.endpoint + ": ") + endpoint.error + ".",
                                  is_circular ? kTimeoutAdvice : endpoint.advice});
    }
    return summary;
  }
  if (!facts.quorum_error.empty()) summary.problems.push_back(QuorumProblem(facts));
  AddAlarms(facts, summary);
  for (const MemberView& member : summary.view.members) {
    AddMemberProblems(member, facts.quorum_error.empty(), summary.problems);
  }
  if (facts.has_member_list) {
    AddEndpointProblems(facts, summary);
  } else {
    summary.problems.push_back({ClusterHealth::kDegraded,
                                "The member list cannot be read, so only --endpoints were checked.",
                                "Name a voting member in --endpoints."});
  }
  std::ranges::stable_sort(summary.problems, std::greater<>(), &ClusterProblem::health);
  if (!summary.problems.empty()) summary.health = summary.problems[0].health;
  return summary;
}

}  // namespace conclave::ctl
