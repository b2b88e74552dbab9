// The result of a check of a cluster, for the server and `conclavectl`. The numbers of the enums
// are those of kvstore/proto/diagnosis.proto. Pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::health {

// The verdict of `conclavectl doctor`, from best to worst.
enum class Result { kSkipped, kOk, kUnknown, kWarning, kCritical };
// The verdict of `conclavectl status` and the console, from best to worst.
enum class Health { kHealthy = 1, kDegraded, kUnavailable };

// The effect of a finding on both verdicts.
struct Severity {
  Result result;
  Health health;
};

// All members work, but the cluster needs attention.
inline constexpr Severity kNotice{Result::kWarning, Health::kHealthy};
// A member does not work as it should.
inline constexpr Severity kFault{Result::kWarning, Health::kDegraded};
// Data or connections are at risk, although the cluster may still accept writes.
inline constexpr Severity kDanger{Result::kCritical, Health::kDegraded};
// The cluster rejects writes.
inline constexpr Severity kOutage{Result::kCritical, Health::kUnavailable};

struct Finding {
  Severity severity;
  std::string member;  // empty if it concerns the whole cluster
  std::string text;
  std::string remedy;
};

struct Check {
  std::string name;
  Result result = Result::kOk;
  std::string summary = {};
  std::vector<Finding> findings = {};
};

// Returns a check that has passed so far. The first finding clears `summary`.
Check Passed(std::string_view name, std::string summary);
// Returns a check that does not apply.
Check Skipped(std::string_view name, std::string summary);
// Adds a finding, and raises the check's result.
void AddFinding(Check& check, Severity severity, std::string_view member, std::string text,
                std::string remedy);
// Notes the members that the check could not cover. That makes a passed check unknown.
Check NotCheckedOn(Check check, const std::vector<std::string>& members);
// Returns "1 failure" or "2 failures".
std::string Counted(int64_t count, std::string_view noun);

// Appends a finding to a DiagnosisCheck, and raises its result. This is a template because the
// server and the client compile the message separately.
template <typename Message>
void WriteFinding(const Finding& finding, Message& check) {
  auto& written = *check.add_findings();
  written.set_severity(static_cast<typename Message::Result>(finding.severity.result));
  written.set_health(static_cast<typename Message::Health>(finding.severity.health));
  written.set_member(finding.member);
  written.set_text(finding.text);
  written.set_remedy(finding.remedy);
  check.set_result(std::max(check.result(), written.severity()));
}

// Appends checks to a DiagnosisResponse, and sets its health.
template <typename Message>
void WriteChecks(const std::vector<Check>& checks, Message& response) {
  Health worst = Health::kHealthy;
  for (const Check& check : checks) {
    auto& written = *response.add_checks();
    written.set_name(check.name);
    written.set_result(static_cast<decltype(written.result())>(check.result));
    written.set_summary(check.summary);
    for (const Finding& finding : check.findings) {
      WriteFinding(finding, written);
      worst = std::max(worst, finding.severity.health);
    }
  }
  response.set_health(std::max(response.health(), static_cast<decltype(response.health())>(worst)));
}

}  // namespace conclave::health
