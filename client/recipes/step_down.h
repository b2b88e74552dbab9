// Asks a leader to step down. The request is the deletion of a key directly behind the leader's
// own, so it needs no permission outside the election's prefix and no additional watch. For the
// moment that the key exists, other clients see a candidate at the end of the queue. Lane only.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/election.h"

namespace conclave::core {

// Returns the key whose deletion asks the holder of `key` to stop.
inline std::string StepDownKey(const std::string& key) { return key + "/step-down"; }

// Returns the key that is deleted together with that one, to skip the grace period. A holder
// watches the range from its own key to StepDownKey, which includes this one.
inline std::string ForceKey(const std::string& key) { return StepDownKey(key + "/force"); }

// Returns true if a key under NAME/ is a candidate's, and not of a longer name or a reservation.
inline bool IsCandidateKey(const std::string& name, const std::string& key) {
  return key.find_first_not_of("-0123456789abcdef", name.size() + 1) == std::string::npos;
}

// Implements Election::StepDown and ForceStepDown. `timeout` limits each call.
Co<absl::StatusOr<std::optional<Candidate>>> StepDown(Core& core, std::string name, bool force,
                                                      Duration timeout);

}  // namespace conclave::core
