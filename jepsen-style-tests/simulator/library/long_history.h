// One long history without a cluster, for the flaws that need a grown state. A reference only
// applies the commands. A member applies them too, but also runs queries and leadership callbacks,
// is saved, and is replaced by another machine that has restored its snapshot. The two must agree
// in every result, and in digests, which are taken less often as the state grows. After a
// difference, the commands are replayed with one kind of these events at a time to name the cause.
// One thread.
#pragma once

#include <cstdint>
#include <string>
#include "absl/status/statusor.h"
#include "jepsen-style-tests/simulator/library/machine_checks.h"

namespace conclave::sim::library {

// Returns the report of the first failure, or an empty string. Returns InvalidArgument if every
// query threw.
absl::StatusOr<std::string> RunLongHistory(const Subject& subject, uint64_t seed);

}  // namespace conclave::sim::library
