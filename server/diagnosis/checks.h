// The checks of `conclavectl doctor` and of the console. They are pure functions of the facts that
// server/api/diagnosis_service.h collects.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kvstore/proto/diagnosis.pb.h"
#include "server/diagnosis/facts.h"

namespace conclave::server::diagnosis {

using Check = conclavepb::DiagnosisCheck;

// Runs all checks. Returns the response without its header.
conclavepb::DiagnosisResponse Diagnose(const ClusterFacts& facts);

// ---- For the checks. ----

// Returns a check that has passed so far. The first finding clears `summary`.
Check Passed(std::string_view name, std::string summary);
// Returns a check that does not apply.
Check Skipped(std::string_view name, std::string summary);
// Adds a finding. `member` is empty if it concerns the whole cluster.
void AddFinding(Check& check, Check::Result severity, std::string_view member, std::string text,
                std::string remedy);
// Returns "1 failure" or "2 failures".
std::string Counted(int64_t count, std::string_view noun);

// Returns the checks of the quorum, the members, their network and the alarms.
std::vector<Check> AvailabilityChecks(const ClusterFacts& facts);
// Returns the checks of lag, disks, space, versions, certificates and clocks.
std::vector<Check> ResourceChecks(const ClusterFacts& facts);

}  // namespace conclave::server::diagnosis
