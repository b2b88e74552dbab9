// Counts the work of reads in the LevelDB engine. The engine uses the count to notice deleted rows
// that LevelDB skips internally, and tests use it to bound the cost of a request.
#pragma once

#include <cstdint>

namespace conclave::kv {

// The steps that this thread has taken so far. A comparison of keys is one step.
inline constinit thread_local uint64_t engine_steps = 0;

// Entering a block of a table counts as this many steps.
inline constexpr uint64_t kStepsPerBlock = 32;

}  // namespace conclave::kv
