// The scenarios of the stress test. Each is a short use of one part of the library that checks its
// results, and returns early when a step fails or is abandoned. Tests only.
//
// A key's name says what is checked: the audit counts the writes of keys that contain "data/", and
// no key that contains "held/" may be left at the end.
#pragma once

#include <vector>

#include "jepsen-style-tests/e2e/client/services/stress/actor.h"

namespace conclave::stress {

using Scenario = void (*)(Actor& actor);

std::vector<Scenario> KeyScenarios();
std::vector<Scenario> WatchScenarios();
std::vector<Scenario> LockScenarios();
std::vector<Scenario> SessionScenarios();
std::vector<Scenario> ConfigScenarios();
// Returns the scenarios that open and close extra clients. They run the others on those clients.
std::vector<Scenario> ClientScenarios();

// Writes a random key under data/keys/. Returns the revision, or 0 if that is not known.
int64_t PutSomeKey(Actor& actor);

}  // namespace conclave::stress
