// The check "files", which names the corruption that members have found in their stores. A pure
// function.
#pragma once

#include "client/health/check.h"
#include "server/diagnosis/facts.h"

namespace conclave::server::diagnosis {

// Returns a critical finding for each corruption that remains, and a warning for each member that
// has repaired some.
health::Check CorruptionCheck(const ClusterFacts& facts);

}  // namespace conclave::server::diagnosis
