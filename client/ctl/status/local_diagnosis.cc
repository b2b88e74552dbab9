#include "client/ctl/status/local_diagnosis.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "client/ctl/status/summary.h"
#include "client/health/rules.h"

namespace conclave::ctl {
namespace {

// Parses "memberID:123 alarm:NOSPACE", which is how a status lists an alarm among its errors.
std::optional<health::Alarm> ParseAlarm(const std::string& error) {
  std::optional<health::Alarm::Type> type;
  std::uint64_t id = 0;
  const std::vector<std::string> words = absl::StrSplit(error, ' ');
  for (const std::string& word : words) {
    if (word == "alarm:NOSPACE") type = health::Alarm::Type::kNoSpace;
    if (word == "alarm:CORRUPT") type = health::Alarm::Type::kCorrupt;
    if (word.starts_with("memberID:") && !absl::SimpleAtoi(word.substr(word.find(':') + 1), &id)) {
      return std::nullopt;
    }
  }
  if (!type) return std::nullopt;
  return health::Alarm{.type = *type, .member = id};
}

// Returns true if a CORRUPT alarm stops only its member. A status does not tell a quarantine from
// an alarm that was raised by hand, but the diagnosis of an earlier release does.
bool Quarantines(const doctor::Observations& seen, const MemberSample& member) {
  const wire::DiagnosisResponse* const diagnosis = doctor::BestDiagnosis(seen);
  if (diagnosis == nullptr) return member.counts && !member.counts->conclave_version.empty();
  return std::ranges::none_of(diagnosis->checks(), [](const doctor::Check& check) {
    return check.name() == "alarms" && check.result() == doctor::Check::CRITICAL;
  });
}

health::Member HealthFactsOf(const MemberSample& sample) {
  health::Member member{.id = sample.id,
                        .name = DisplayName(sample),
                        .has_started = !sample.endpoint.empty(),
                        .votes = !sample.is_learner,
                        .is_replica = sample.is_replica,
                        .answers = sample.status.has_value(),
                        .silence = sample.error};
  if (!sample.status) return member;
  const StoreUsage usage = StoreUsageOf(sample);
  member.leader = sample.status->leader();
  member.term = sample.status->raftterm();
  member.has_figures = true;
  member.commit_index = sample.status->raftindex();
  member.applied_index = sample.status->raftappliedindex();
  member.used_bytes = static_cast<std::int64_t>(usage.bytes);
  member.quota_bytes = static_cast<std::int64_t>(usage.quota.value_or(0));
  for (const std::string& error : sample.status->errors()) {
    if (!ParseAlarm(error) && !error.ends_with("no leader")) member.errors.push_back(error);
  }
  return member;
}

}  // namespace

std::vector<health::Alarm> AlarmsOf(const doctor::Observations& seen) {
  std::vector<health::Alarm> alarms;
  std::set<std::pair<health::Alarm::Type, std::uint64_t>> listed;
  for (const MemberSample& member : seen.members) {
    // A member that is cut off may still list an alarm that the cluster has cleared.
    if (!member.status || (member.status->leader() == 0 && seen.is_quorum_confirmed)) continue;
    for (const std::string& error : member.status->errors()) {
      std::optional<health::Alarm> alarm = ParseAlarm(error);
      if (!alarm || !listed.emplace(alarm->type, alarm->member).second) continue;
      alarm->is_automatic =
          alarm->type == health::Alarm::Type::kCorrupt && Quarantines(seen, member);
      alarms.push_back(*alarm);
    }
  }
  return alarms;
}

wire::DiagnosisResponse DiagnoseLocally(const doctor::Observations& seen) {
  health::Cluster cluster{.observer = "conclavectl",
                          .has_member_list = seen.has_member_list,
                          .is_quorum_confirmed = seen.is_quorum_confirmed,
                          .alarms = AlarmsOf(seen)};
  // Every release with --join knows the call.
  const auto lacks_call = [](const auto& entry) {
    return absl::IsUnimplemented(entry.second.status());
  };
  if (std::ranges::any_of(seen.diagnoses, lacks_call)) cluster.uses_join = false;
  wire::DiagnosisResponse response;
  response.set_member(cluster.observer);
  for (const MemberSample& sample : seen.members) {
    cluster.members.push_back(HealthFactsOf(sample));
    if (!sample.status) response.add_silent_members(sample.id);
  }
  health::WriteChecks(health::CheckHealth(cluster), response);
  return response;
}

}  // namespace conclave::ctl
