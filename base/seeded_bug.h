// Bugs that the simulator must find. Each is a classical mistake of Raft or of a store like this,
// kept in the code as one or two lines behind SEEDED_BUG, which is the constant false in
// production: the compiler drops them. With probe.h these are the only test hooks in product code.
//
// In the simulator (CONCLAVE_SIMULATION) one bug at a time can be switched on for the process. The
// switch is a plain global: it is set before the simulation starts, which runs in one thread.
//
// A bug is identified by a hash of its name. The list of names is in base/seeded_bug_table.h, so
// that a new bug changes no header of the product. seeded_bug_test rejects an unlisted name.
#pragma once

#include <cstdint>

namespace conclave {

enum class SeededBug : uint32_t;

namespace internal {

// Returns the FNV-1a hash of an enumerator's name, which is also the enumerator's value.
consteval uint32_t HashBugName(const char* name) {
  uint32_t hash = 2166136261U;
  for (; *name != '\0'; ++name) hash = (hash ^ static_cast<uint8_t>(*name)) * 16777619U;
  return hash;
}

}  // namespace internal

#if CONCLAVE_SIMULATION
namespace internal {
inline SeededBug active_seeded_bug{};
}  // namespace internal

inline SeededBug ActiveSeededBug() { return internal::active_seeded_bug; }
// kNone for a program as it should be.
inline void SetSeededBug(SeededBug bug) { internal::active_seeded_bug = bug; }
inline bool IsSeeded(SeededBug bug) { return ActiveSeededBug() == bug; }
#else
consteval bool IsSeeded(SeededBug) { return false; }
#endif

}  // namespace conclave

// True while the bug of that name is switched on: SEEDED_BUG(kVoteBeforeSync).
#define SEEDED_BUG(name) \
  (::conclave::IsSeeded(::conclave::SeededBug{::conclave::internal::HashBugName(#name)}))

#if !CONCLAVE_SIMULATION
static_assert(!SEEDED_BUG(kVoteBeforeSync), "no bug in production, and none at run time");
#endif
