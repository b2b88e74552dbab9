// One member as a plain value, and what becomes of it and is sent when it takes a step. The same as
// in raft/core/testing/test_cluster.h, but nothing is changed in place, so any state can be stepped
// in every way. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "jepsen-style-tests/explore/world.h"
#include "raft/core/core.h"
#include "raft/core/state.h"
#include "raft/core/testing/disk.h"

namespace conclave::explore {

struct Member {
  raft::CoreState core;                  // at rest (rest.h)
  raft::Disk disk;                       // what a crash leaves
  std::vector<raft::AppendTask> writes;  // under way, oldest first
  raft::LogIndex kept;                   // what its state machine holds durably
  bool reset_owed = false;               // the state machine is ahead of what the log says
  std::optional<raft::SnapshotWanted> wanted;
  friend bool operator==(const Member&, const Member&) = default;
};
struct MemberHash {
  size_t operator()(const Member& member) const;
};

// The state of a member, on its way to one that was offered it.
struct StateSent {
  raft::NodeId from;
  raft::NodeId to;
  raft::LogStart start;  // as of which entry
  friend bool operator==(const StateSent&, const StateSent&) = default;
};
using Mail = std::variant<raft::Message, StateSent>;
struct MailHash {
  size_t operator()(const Mail& mail) const;
};
raft::NodeId AddresseeOf(const Mail& mail);

// `which`: the number of the command, the read or the mail; the place of the change in the world's
// list; the member to hand over to.
struct Step {
  Act act = Act::kReceive;
  uint32_t which = 0;
  friend bool operator==(const Step&, const Step&) = default;
};

struct Reaction {
  Member after;
  raft::Output output;  // but for the messages
  std::vector<Mail> sent;
  std::string problem;  // it has ended itself, or an invariant of one member is broken
};

// What commands and reads are called.
std::string CommandText(uint32_t which);
inline raft::ProposalId ProposalOf(uint32_t which) { return raft::ProposalId(which + 1); }
inline raft::ReadId ReadOf(uint32_t which) { return raft::ReadId(which + 1); }

Member NewMember(const World& world, raft::NodeId id);

// Whether there is a point in it: else nothing would come of it that matters.
bool CanStep(const World& world, const Member& member, const Step& step);
// Requires CanStep. `mail` is what arrives, if something does.
Reaction TakeStep(const World& world, const Member& member, const Step& step, const Mail* mail);

// A vote request of a later term comes to nothing at a member that hears its leader. So it is taken
// to arrive after the member has seen its connection to the leader break.
bool MissesLeaderFirst(const Member& member, const Mail& mail);

}  // namespace conclave::explore
