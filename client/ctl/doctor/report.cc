#include "client/ctl/doctor/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "client/ctl/errors/error_text.h"
#include "client/ctl/status/summary.h"
#include "client/health/quorum.h"

namespace conclave::ctl::doctor {
namespace {

const wire::DiagnosisResponse* DiagnosisOf(const Observations& seen, const MemberSample& sample) {
  const auto found = seen.diagnoses.find(sample.endpoint);
  return sample.status && found != seen.diagnoses.end() && found->second.ok() ? &*found->second
                                                                              : nullptr;
}

void CheckOneCluster(const Observations& seen, Check& check) {
  constexpr const char* kRemedy =
      "Name the members of one cluster only in --endpoints. If these nodes should form one "
      "cluster, stop their clients, because each has different data. Keep one, and move the "
      "others' data directories away before they join it.";
  std::map<std::uint64_t, std::vector<std::string>> endpoints_by_cluster;
  std::map<std::pair<std::uint64_t, std::uint64_t>, const MemberSample*> first_by_member;
  for (const MemberSample& sample : seen.samples) {
    if (!sample.status) continue;
    const std::uint64_t cluster = sample.status->header().cluster_id();
    endpoints_by_cluster[cluster].push_back(sample.endpoint);
    const wire::DiagnosisResponse* const diagnosis = DiagnosisOf(seen, sample);
    if (diagnosis == nullptr) continue;
    // Members that were each started alone with the default flags have equal IDs.
    const MemberSample& first =
        *first_by_member.try_emplace({cluster, diagnosis->header().member_id()}, &sample)
             .first->second;
    if (DiagnosisOf(seen, first)->started_milliseconds() != diagnosis->started_milliseconds()) {
      AddFinding(check, health::kDanger, "",
                 fmt::format("{} and {} are different processes with the same member ID.",
                             first.endpoint, sample.endpoint),
                 kRemedy);
    }
  }
  if (endpoints_by_cluster.size() < 2) return;
  std::vector<std::string> clusters;
  clusters.reserve(endpoints_by_cluster.size());
  for (const auto& [cluster, endpoints] : endpoints_by_cluster) {
    clusters.push_back(fmt::format("{:x} at {}", cluster, fmt::join(endpoints, ", ")));
  }
  AddFinding(check, health::kDanger, "",
             fmt::format("The endpoints belong to {} different clusters: {}.", clusters.size(),
                         fmt::join(clusters, "; ")),
             kRemedy);
}

void CheckEndpoint(const Observations& seen, const MemberSample& sample,
                   const wire::DiagnosisResponse* diagnosis, Check& check) {
  if (sample.endpoint.empty()) return;  // a member that has not started
  const bool is_member = std::ranges::count(seen.members, sample.id, &MemberSample::id) != 0;
  // A dead entry of --endpoints is no fault of the cluster.
  const health::Severity severity = is_member || sample.status ? health::kFault : health::kNotice;
  const auto warn = [&](std::string text, std::string remedy) {
    AddFinding(check, severity, sample.name, std::move(text), std::move(remedy));
  };
  const bool is_silent =
      diagnosis != nullptr && std::ranges::count(diagnosis->silent_members(), sample.id) != 0;
  if (sample.status) {
    if (!is_member) {
      return warn(fmt::format("{} answers, but is not a member of this cluster.", sample.endpoint),
                  "Name the members of one cluster only in --endpoints.");
    }
    if (!is_silent) return;
    return warn(fmt::format("{} answers this client, but not {}.", DisplayName(sample),
                            diagnosis->member()),
                "It is running. Check the network between the members' peer URLs, and their peer "
                "certificates.");
  }
  if (const auto waiting = seen.waiting.find(sample.endpoint); waiting != seen.waiting.end()) {
    const std::string& reason = waiting->second;
    if (diagnosis != nullptr && reason.find("is a spare") != std::string::npos) return;
    return warn(fmt::format("{} is waiting to join a cluster: {}.", sample.endpoint, reason),
                kWaitingNodeAdvice);
  }
  if (is_silent) return;  // the diagnosis has a finding for it
  const bool names_it = sample.error.find(sample.endpoint) != std::string::npos;
  const bool is_vague =
      sample.advice.empty() || sample.advice.find("conclavectl status") != std::string::npos;
  warn(fmt::format("{}{}.", names_it ? "" : sample.endpoint + ": ", sample.error),
       is_vague ? "Check that the member is running, and that this machine can reach it. If "
                  "authentication is enabled, pass --user, because a member without a quorum "
                  "answers no other caller. Also read its log, because a member that waits for "
                  "its peers at startup does not serve clients yet."
                : sample.advice);
}

// A member with outdated TLS files is silent to its peers, but this client has seen the cause. A
// closed connection is no evidence, because a proxy also closes it when the member is down.
void AddTlsCauses(const Observations& seen, const wire::DiagnosisResponse& diagnosis,
                  Report& report) {
  for (const MemberSample& sample : seen.members) {
    if (sample.error.find(" certificate") == std::string::npos ||
        sample.error.find("the server closed the connection") != std::string::npos ||
        std::ranges::count(diagnosis.silent_members(), sample.id) == 0) {
      continue;
    }
    for (Check::Finding& finding : *report.At("members").mutable_findings()) {
      if (finding.member() != sample.name) continue;
      if (finding.text().find(sample.error) == std::string::npos) {
        finding.set_text(fmt::format("{} This client's error: {}.", finding.text(), sample.error));
      }
      finding.set_remedy(
          "Install the current TLS files on it, because it may have missed a renewal or a CA "
          "rotation. If it has them, read its log.");
      break;
    }
  }
}

// Returns a diagnosis that has members that catch up, or null. A leader of an earlier release
// reports none, but a newer follower does.
const wire::DiagnosisResponse* DiagnosisWithCatchUps(const Observations& seen,
                                                     const wire::DiagnosisResponse* best) {
  if (best == nullptr || !best->catch_ups().empty()) return best;
  for (const auto& [endpoint, other] : seen.diagnoses) {
    if (other.ok() && !other->catch_ups().empty() &&
        other->header().cluster_id() == best->header().cluster_id()) {
      return &*other;
    }
  }
  return nullptr;
}

void AdoptCatchUpFindings(const wire::DiagnosisResponse& diagnosis, Report& report) {
  for (const Check& check : diagnosis.checks()) {
    const bool is_affected = check.name() == "lag" || check.name() == "tolerance";
    if (is_affected && check.result() >= Check::WARNING) report.At(check.name()) = check;
  }
}

std::string WhyNoDiagnosis(const Observations& seen) {
  if (seen.diagnoses.empty())
    return "No member reported its status, so the cluster was not checked.";
  const absl::Status& error = seen.diagnoses.begin()->second.status();
  if (absl::IsUnimplemented(error)) {
    return "The server is etcd or an earlier release. Run `conclavectl status`.";
  }
  return fmt::format("The diagnosis failed: {}.", ExplainError(error).cause);
}

}  // namespace

Check& Report::At(std::string_view name) {
  const auto found = std::ranges::find(checks, name, &Check::name);
  if (found != checks.end()) return *found;
  checks.emplace_back().set_name(std::string(name));
  return checks.back();
}

Check::Result Report::Verdict() const {
  Check::Result worst = Check::OK;
  for (const Check& check : checks) worst = std::max(worst, check.result());
  return member.empty() && worst < Check::CRITICAL ? Check::UNKNOWN : worst;
}

void AddFinding(Check& check, health::Severity severity, std::string member, std::string text,
                std::string remedy) {
  if (check.result() <= Check::OK) check.clear_summary();
  health::WriteFinding({severity, std::move(member), std::move(text), std::move(remedy)}, check);
}

const wire::CatchUpProgress* FindCatchUp(const std::vector<wire::CatchUpProgress>& all,
                                         std::uint64_t member) {
  const auto found = std::ranges::find(all, member, &wire::CatchUpProgress::member);
  return found == all.end() ? nullptr : &*found;
}

// Prefers the newest leader. In a partition without one, prefers the larger side, and a voter.
const wire::DiagnosisResponse* BestDiagnosis(const Observations& seen) {
  const auto rank = [&seen](const MemberSample& sample) {
    const bool has_leader = sample.status->leader() != 0;
    return std::tuple(has_leader, has_leader ? sample.status->raftterm() : 0,
                      sample.status->leader() == sample.id,
                      -DiagnosisOf(seen, sample)->silent_members_size(),
                      !sample.status->islearner());
  };
  const MemberSample* best = nullptr;
  for (const MemberSample& sample : seen.samples) {
    if (DiagnosisOf(seen, sample) == nullptr) continue;
    if (best == nullptr ||
        (sample.status->header().cluster_id() == best->status->header().cluster_id() &&
         rank(sample) > rank(*best))) {
      best = &sample;
    }
  }
  return best == nullptr ? nullptr : DiagnosisOf(seen, *best);
}

Report MakeReport(const Observations& observations, const wire::DiagnosisResponse* diagnosis) {
  Report report;
  Check& endpoints = report.At("endpoints");
  endpoints.set_result(Check::OK);
  endpoints.set_summary("All endpoints that answer belong to one cluster.");
  CheckOneCluster(observations, endpoints);
  const wire::DiagnosisResponse* const catching_up = DiagnosisWithCatchUps(observations, diagnosis);
  if (catching_up != nullptr) {
    report.catch_ups.assign(catching_up->catch_ups().begin(), catching_up->catch_ups().end());
  }
  for (const MemberSample& sample : observations.samples) {
    // After its start, a member serves no clients until it has caught up.
    if (!sample.status && FindCatchUp(report.catch_ups, sample.id) != nullptr) continue;
    CheckEndpoint(observations, sample, diagnosis, endpoints);
  }
  if (diagnosis == nullptr) {
    Check& cluster = report.At("cluster");
    cluster.set_result(Check::UNKNOWN);
    cluster.set_summary(WhyNoDiagnosis(observations));
    return report;
  }
  report.member = diagnosis->member();
  report.cluster_id = diagnosis->header().cluster_id();
  report.checks.insert(report.checks.end(), diagnosis->checks().begin(), diagnosis->checks().end());
  AddTlsCauses(observations, *diagnosis, report);
  if (catching_up != nullptr) AdoptCatchUpFindings(*catching_up, report);
  if (!observations.read_error.empty() && report.At("quorum").result() != Check::CRITICAL &&
      report.At("alarms").result() != Check::CRITICAL) {
    AddFinding(report.At("quorum"), health::kOutage, "",
               fmt::format("A read that needs a quorum failed: {}.", observations.read_error),
               health::kElectionRemedy);
  }
  return report;
}

void NoteMissingElectionCheck(Report& report) {
  if (report.member.empty() || std::ranges::count(report.checks, "elections", &Check::name) != 0) {
    return;
  }
  report.At("elections")
      .set_summary(
          fmt::format("{} runs an earlier release, which lacks this check.", report.member));
}

}  // namespace conclave::ctl::doctor
