// The form that a core is given between two steps, so that states which do the same from then on
// are equal, and are explored once. Pure functions.
//
// Time stands still at kNow, but in the steps that are about time (member.cc), which put the clock
// to when the core asked to be woken. This loses nothing:
//   - Of a moment in the past the core asks only whether an election timeout has passed since.
//     After a step in which one has, it follows nobody and does not lead, so no such moment
//     counts any more. Heartbeats take a tenth of that, and a world has fewer than ten.
//   - Of a moment to come it asks only whether it has come, and whichever a step is about may.
//   - No disk here is without a completed write for an election timeout.
// Numbers of writes and of attempts at pre-votes are only compared with each other, so they count
// from what is still under way. Chance chooses nothing but election timeouts.
#pragma once

#include "base/time.h"
#include "raft/core/state.h"

namespace conclave::explore {

inline constexpr Instant kNow{Seconds(1)};

// Between TakeOutput and the next step.
void BringToRest(raft::CoreState& core);

// The last write has nothing to write: it is done when the one before it is.
void JoinLastWrite(raft::CoreState& core);

// In a world without compaction nobody asks what every member holds: forgets it, and that it was
// told.
void ForgetEverywhere(raft::CoreState& core);
void ForgetEverywhere(raft::Message& message);

}  // namespace conclave::explore
