#include "server/diagnosis/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace conclave::server::diagnosis {

Check Passed(std::string_view name, std::string summary) {
  Check check;
  check.set_name(std::string(name));
  check.set_result(Check::OK);
  check.set_summary(std::move(summary));
  return check;
}

Check Skipped(std::string_view name, std::string summary) {
  Check check = Passed(name, std::move(summary));
  check.set_result(Check::SKIPPED);
  return check;
}

void AddFinding(Check& check, Check::Result severity, std::string_view member, std::string text,
                std::string remedy) {
  Check::Finding& finding = *check.add_findings();
  finding.set_severity(severity);
  finding.set_member(std::string(member));
  finding.set_text(std::move(text));
  finding.set_remedy(std::move(remedy));
  check.set_result(std::max(check.result(), severity));
  check.clear_summary();
}

std::string Counted(int64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

conclavepb::DiagnosisResponse Diagnose(const ClusterFacts& facts) {
  conclavepb::DiagnosisResponse response;
  response.set_member(facts.own_name);
  for (Check& check : AvailabilityChecks(facts)) *response.add_checks() = std::move(check);
  for (Check& check : ResourceChecks(facts)) *response.add_checks() = std::move(check);
  // Only the client can read the archive, and it then replaces this check.
  *response.add_checks() =
      Skipped("backup", "Run `conclavectl doctor --backup URL` to check the age of the backup.");
  for (const MemberFacts& member : facts.members) {
    if (!member.status) response.add_silent_members(member.id);
  }
  return response;
}

}  // namespace conclave::server::diagnosis
