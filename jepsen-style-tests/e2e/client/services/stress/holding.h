// What an actor does while it holds a lock or leads: it checks mutual exclusion in this process,
// in the store's queue and with fenced writes. Tests only. Any thread.
#pragma once

#include <string>

#include "conclave/hold.h"
#include "jepsen-style-tests/e2e/client/services/stress/actor.h"

namespace conclave::stress {

// Which holders exclude a new one.
struct Exclusion {
  std::string name;       // of the lock
  std::string rivals;     // the prefix of their keys
  std::string token_key;  // where exclusive holders write their tokens
  int places = 1;         // fewer than this many may be older than the new one
  bool exclusive = true;
};

// Checks that the hold excludes its rivals, and uses it for writes.
void CheckHold(Actor& actor, const Exclusion& exclusion, const Hold& hold);

// Releases or destroys the hold, sometimes with calls in flight, and checks that it has ended.
void EndHold(Actor& actor, Hold hold);

}  // namespace conclave::stress
