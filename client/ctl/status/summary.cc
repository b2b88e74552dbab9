#include "client/ctl/status/summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>

#include "client/ctl/status/local_diagnosis.h"

namespace conclave::ctl {
namespace {

ClusterHealth ClusterHealthOf(doctor::Check::Health rating) {
  if (rating >= doctor::Check::UNAVAILABLE) return ClusterHealth::kUnavailable;
  return rating == doctor::Check::DEGRADED ? ClusterHealth::kDegraded : ClusterHealth::kHealthy;
}

// A member of the first release reports its leader and its lag to clients, but not to its peers.
bool RatesAllMembers(const wire::DiagnosisResponse& diagnosis) {
  const auto is_rated = [&diagnosis](const wire::MemberStatus& each) {
    return each.has_status() ||
           std::ranges::count(diagnosis.silent_members(), each.member().id()) != 0;
  };
  return diagnosis.health() != doctor::Check::NOT_RATED &&
         std::ranges::all_of(diagnosis.members(), is_rated);
}

doctor::Report RatedReport(const doctor::Observations& seen) {
  const wire::DiagnosisResponse* const best = doctor::BestDiagnosis(seen);
  if (best != nullptr && RatesAllMembers(*best)) return doctor::MakeReport(seen, best);
  const wire::DiagnosisResponse local = DiagnoseLocally(seen);
  return doctor::MakeReport(seen, &local);
}

ClusterAlarm NamedAlarm(const health::Alarm& alarm, const std::vector<MemberSample>& members) {
  const char* const type = alarm.type == health::Alarm::Type::kNoSpace ? "NOSPACE" : "CORRUPT";
  if (alarm.member == 0) return {type, ""};
  const auto member = std::ranges::find(members, alarm.member, &MemberSample::id);
  return {type, member == members.end() ? fmt::format("{:x}", alarm.member) : DisplayName(*member)};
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

ClusterSummary Summarize(const doctor::Observations& seen) {
  ClusterSummary summary{.view = Compare({}, seen.members)};
  const bool is_known = summary.view.answering > 0;
  if (!is_known) summary.health = ClusterHealth::kUnknown;
  for (const health::Alarm& alarm : AlarmsOf(seen))
    summary.alarms.push_back(NamedAlarm(alarm, seen.members));
  const doctor::Report report = is_known ? RatedReport(seen) : doctor::MakeReport(seen, nullptr);
  summary.catch_ups = report.catch_ups;
  for (const doctor::Check& check : report.checks) {
    for (const doctor::Check::Finding& finding : check.findings()) {
      const ClusterHealth effect =
          is_known ? ClusterHealthOf(finding.health()) : ClusterHealth::kUnknown;
      const bool is_notice = effect == ClusterHealth::kHealthy && check.name() != "endpoints";
      (is_notice ? summary.notices : summary.problems)
          .push_back({effect, finding.text(), finding.remedy()});
    }
  }
  std::ranges::stable_sort(summary.problems, std::greater<>(), &ClusterProblem::health);
  if (!summary.problems.empty()) summary.health = summary.problems[0].health;
  return summary;
}

}  // namespace conclave::ctl
