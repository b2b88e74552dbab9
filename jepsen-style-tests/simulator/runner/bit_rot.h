// The drill for corrupt files (docs/internals/integrity.md), in a healthy cluster on LevelDB. One
// bit flips on every voter, each in another value, and the first copy that each voter fetches is
// wrong. Failures are reported to the world as "scrub: ...". One thread.
#pragma once

#include "base/co.h"
#include "base/random.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

// The scrubber pauses for twenty times as long as a pass takes, which grows with the store's files.
inline constexpr Duration kTwoPassesWithin = Seconds(600);

// Ends when all values are repaired. With `may_quarantine` it then corrupts the index of a value
// file and undoes a delete, which only a new store repairs. Requires at least three voters.
Co<void> RotValues(World& world, Session& session, bool may_quarantine, Random random);

}  // namespace conclave::sim
