// What a compaction of revisions must have removed once it has finished: the rule that the tests of
// the store and the simulator hold every member to. A pure function of the engine's content; any
// lane.
#pragma once

#include <cstdint>
#include <string>

#include "kvstore/engine/engine.h"

namespace conclave::kv {

// Says which entry is still there though nobody can read it any more; empty if there is none. Of a
// state between two drains in which everything dead up to `compact_revision` is said to be gone.
// Before that revision only the versions live at it may be left, one of a key; of the revision
// itself, all events.
std::string FindDeadEntry(const EngineReader& engine, int64_t compact_revision);

}  // namespace conclave::kv
