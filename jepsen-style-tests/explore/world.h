// A world to explore: who is in it, and how often what may happen there. Everything else happens in
// every order: messages overtake each other, are late or lost, and writes reach the disks at any
// time. Plain values, any lane.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "raft/core/configuration.h"

namespace conclave::explore {

// What a member can do, or have done to it.
enum class Act : uint8_t {
  // Bounded by the world.
  kTimeOut,    // silence for an election timeout: it campaigns, or gives up to lead
  kHeartbeat,  // a leader's clock
  kCommand,    // a client's command comes to it
  kRead,       // a linearizable read comes to it
  kChange,     // a change of membership comes to the leader
  kTransfer,   // the leader is asked to hand over
  kCompact,    // its state machine is durable, and its log may be let go
  kCrash,      // it loses everything but its disk, and starts again
  kRepeat,     // something that was sent to it arrives, and will arrive again
  // As often as there is something to do.
  kReceive,  // something that was sent to it arrives
  kWrite,    // its oldest write reaches the disk
  kInstall,  // the state that it has fetched takes the place of its own
};
inline constexpr size_t kBoundedActs = 9;
// Of any act: states keep count in three bits.
inline constexpr uint8_t kActsMax = 7;

inline constexpr size_t kMembersMax = 4;

struct World {
  std::string_view name;
  std::string_view about;  // in one line
  size_t members = 3;      // 1, 2, ...
  size_t voters = 3;       // the first so many; those after the learners have yet to be added
  size_t learners = 0;     // the next so many after the voters
  bool led = false;        // begins with member 1 as the leader of term 1, and all at rest
  uint64_t terms = 2;      // nobody campaigns for a later one
  bool passed_on = false;  // commands also come to followers, who pass them on
  // The only member that gets reads, if there is one.
  raft::NodeId reader = raft::kNoNode;
  // Keeps a world of four members small: once member 1 leads, only member 2 times out. Members 1
  // and 4 receive nothing of a later term, and member 3 receives nothing from member 1.
  bool narrowed = false;
  // By Act: how often in all.
  std::array<uint8_t, kBoundedActs> limits = {};
  // Each may be asked for, one at a time. Several steps in one make a joint configuration.
  std::vector<std::vector<raft::MemberChange>> changes = {};

  uint8_t& limit(Act act) { return limits[static_cast<size_t>(act)]; }
  uint8_t limit(Act act) const { return limits[static_cast<size_t>(act)]; }
};

std::span<const World> Worlds();

// Null if there is none of that name.
const World* FindWorld(std::string_view name);

}  // namespace conclave::explore
