// Condenses the findings of `conclavectl doctor` into the output of `conclavectl status`.
// Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/ctl/doctor/report.h"
#include "client/ctl/top/cluster_view.h"

namespace conclave::ctl {

// From best to worst.
enum class ClusterHealth {
  kHealthy,
  kDegraded,     // accepts writes, but needs attention
  kUnavailable,  // rejects writes
  kUnknown,      // no member reported its status
};

struct ClusterProblem {
  ClusterHealth health;  // kHealthy for a mere notice
  std::string text;
  std::string advice;
};

struct ClusterAlarm {
  std::string type;    // "NOSPACE"
  std::string member;  // its name, its ID if the name is not known, or empty for none
};

struct ClusterSummary {
  ClusterHealth health = ClusterHealth::kHealthy;
  ClusterView view = {};
  std::optional<bool> authentication = {};
  std::vector<ClusterAlarm> alarms = {};
  std::vector<ClusterProblem> problems = {};  // the worst first
  std::vector<ClusterProblem> notices = {};   // about the cluster, without an effect on its health
  std::vector<wire::CatchUpProgress> catch_ups = {};
};

// Returns the verdict on the cluster, with every finding. Leaves `authentication` empty.
ClusterSummary Summarize(const doctor::Observations& seen);

// Returns the member's name, or else its endpoint or ID.
std::string DisplayName(const MemberSample& member);

struct StoreUsage {
  std::uint64_t bytes = 0;
  std::optional<std::uint64_t> quota = {};  // empty if there is none, or it is not known
};

// Returns the size that counts against the quota of a member that has a status.
StoreUsage StoreUsageOf(const MemberSample& member);

// Returns "Conclave 0.1.0" or "etcd 3.5.9" for a member that has a status. Without its metrics
// only the API version is known: "API 3.5.9".
std::string ServerVersionOf(const MemberSample& member);

// Returns the summary as lines of text, with colours if the standard output has them.
std::string SummaryText(const ClusterSummary& summary);
// Returns the summary as one line of JSON.
std::string SummaryJson(const ClusterSummary& summary);

}  // namespace conclave::ctl
