// Decides whether a cluster has a quorum, and what to do if it has none. The other checks depend on
// this. Pure functions.
#pragma once

#include <cstdint>

#include "client/health/check.h"
#include "client/health/facts.h"

namespace conclave::health {

inline constexpr char kElectionRemedy[] =
    "An election takes a few seconds. If this lasts, start any stopped members, check that the "
    "members can reach each other's peer URLs, and read their logs.";

struct Quorum {
  int64_t voters = 0;
  int64_t needed = 0;
  int64_t answering = 0;           // voters
  int64_t following = 0;           // voters that know a leader
  const Member* leader = nullptr;  // of the highest term, if it answered
  bool works = false;
  // Enough voters have not denied having a leader. An observer cannot tell a partition from an
  // outage.
  bool may_work_elsewhere = false;
};

// Counts the voters. The result points into `cluster`.
Quorum QuorumOf(const Cluster& cluster);
// Returns the check "quorum".
Check CheckQuorum(const Cluster& cluster);

}  // namespace conclave::health
