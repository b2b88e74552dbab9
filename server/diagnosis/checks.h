// A member's diagnosis: the checks of client/health, and those that need the members' vitals. They
// are pure functions of the facts that server/api/maintenance/diagnosis_service.h collects.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "client/health/check.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "server/diagnosis/facts.h"

namespace conclave::server::diagnosis {

// Runs all checks. Returns the response without its header and its members.
conclavepb::DiagnosisResponse Diagnose(const ClusterFacts& facts);

// Returns why the rollout does not advance, or an empty string.
std::string StallOf(const RolloutFacts& rollout, int64_t now_seconds);

// ---- For the checks. ----

using health::Check;
using health::Counted;
using health::Passed;
using health::Skipped;

// Returns the names of the members that have not reported their vitals.
std::vector<std::string> MembersWithoutVitals(const ClusterFacts& facts);

// Returns the checks of the network, disks, data, compaction, versions and clocks.
std::vector<Check> ResourceChecks(const ClusterFacts& facts);
// Returns the checks of zones, spares, large leases and the quotas of prefixes.
std::vector<Check> ContainmentChecks(const ClusterFacts& facts,
                                     const conclavepb::RosterResponse& roster);
// Returns the checks of certificates, trust and authentication.
std::vector<Check> SecurityChecks(const ClusterFacts& facts);
// Returns the check "zookeeper", which finds listeners that serve no client.
Check ZooKeeperCheck(const ClusterFacts& facts);
// Returns the check "rollouts", which finds rollouts that do not advance and instances that fail.
Check RolloutCheck(const ClusterFacts& facts);

// Returns the spares that the members have reported, without vitals. Returns none without TLS.
std::vector<SpareFacts> SparesToAsk(const ClusterFacts& facts);

// Returns the IDs of the members that have committed other entries than a member that answered.
std::set<uint64_t> ContradictedMembers(const ClusterFacts& facts);

// Reports members and kept copies that have the data of another history.
Check HistoryCheck(const ClusterFacts& facts);

}  // namespace conclave::server::diagnosis
