// Finds an automatic action that keeps repeating although no fault remains, as when two safeguards
// undo each other. Failures are reported to the world as "repetition: ACTION: ...". One thread.
//
// The check samples the members, so it may take two quick actions for one. It counts each kind of
// action for each member, from Begin to End. A loop that blocks nothing would end with the run, so
// the run also waits until the cluster is at rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "jepsen-style-tests/simulator/world/world.h"

namespace conclave::sim {

class RepetitionCheck {
 public:
  // One member may repeat one action so often. The faults of a drill need at most half as many.
  static constexpr int kRepeatsMax = 12;

  enum class Action : uint8_t {
    kElection,
    kTransfer,
    kSnapshot,
    kRepair,
    kQuarantine,
    kRestart,
    kMembershipChange,
  };

  explicit RepetitionCheck(World* world) : world_(world) {}

  // Starts counting from zero. `excused` are the actions that the present conditions may cause at
  // any time.
  void Begin(std::set<Action> excused);
  void End() { counting_ = false; }
  // Counts the actions since the last call. Does nothing before Begin and after End.
  void Sample();
  // Returns true if no action has happened for longer than the period of any safeguard that a
  // timer drives.
  bool IsAtRest() const;

 private:
  // For each action, a number that changes when the member takes it. Zero means no action.
  using Marks = std::map<Action, uint64_t>;

  static Marks MarksOf(Member& member);
  void Count(Action action, const std::string& actor);

  World* const world_;
  std::map<size_t, Marks> marks_;      // by position, at the last sample
  raft::Configuration configuration_;  // at the last sample
  Instant last_action_{};
  bool counting_ = false;
  std::set<Action> excused_;
  std::map<std::pair<Action, std::string>, int> counts_;
};

}  // namespace conclave::sim
