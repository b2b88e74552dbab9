// The report of `conclavectl doctor` and `status`: one member's diagnosis (server/diagnosis), and
// the findings that only a client can make, because it sees several endpoints. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/top/cluster_view.h"
#include "client/health/check.h"
#include "client/proto/diagnosis.pb.h"

namespace conclave::ctl::doctor {

using Check = wire::DiagnosisCheck;

struct Observations {
  std::vector<MemberSample> members = {};
  bool has_member_list = true;  // if not, `members` are the endpoints
  // The members, and then the other entries of --endpoints.
  std::vector<MemberSample> samples = {};
  // By endpoint, for each sample that has a status.
  std::map<std::string, absl::StatusOr<wire::DiagnosisResponse>> diagnoses = {};
  // By endpoint, the reason why a node without a status is waiting to join a cluster.
  std::map<std::string, std::string> waiting = {};
  bool is_quorum_confirmed = false;
  std::string read_error = "";  // of a linearizable read at a member that has a leader
};

struct Report {
  std::string member = "";  // that made the diagnosis; empty if none did
  std::uint64_t cluster_id = 0;
  std::vector<Check> checks = {};
  std::vector<wire::CatchUpProgress> catch_ups = {};

  // Returns the check with this name. Adds it, as skipped, if it is missing.
  Check& At(std::string_view name);
  // Returns the worst result. Without a diagnosis it is UNKNOWN, unless a finding is critical.
  Check::Result Verdict() const;
};

// Adds a finding, and raises the check's result to its severity.
void AddFinding(Check& check, health::Severity severity, std::string member, std::string text,
                std::string remedy);

// Returns null if the member does not catch up.
const wire::CatchUpProgress* FindCatchUp(const std::vector<wire::CatchUpProgress>& all,
                                         std::uint64_t member);

// Returns the diagnosis of the best informed member, or null if no member has made one.
const wire::DiagnosisResponse* BestDiagnosis(const Observations& seen);

// Returns the check "endpoints", followed by the checks of `diagnosis`, which may be null.
Report MakeReport(const Observations& observations, const wire::DiagnosisResponse* diagnosis);

// Adds the check "elections" as skipped if the diagnosis comes from a release that lacks it.
void NoteMissingElectionCheck(Report& report);

// Returns the report as lines of text, with colours if the standard output has them.
std::string ReportText(const Report& report);
// Returns the report as one line of JSON.
std::string ReportJson(const Report& report);

}  // namespace conclave::ctl::doctor
