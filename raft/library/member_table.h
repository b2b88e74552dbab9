// The replicated list of members and their addresses, which is part of every snapshot. Raft's
// configuration says which of them vote. A plain value, any thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/types.h"
#include "raft/library/envelope.h"

namespace conclave::raft::library {

using Addresses = std::map<NodeId, std::string>;

struct MemberTable {
  // Returns the table of a new cluster.
  static MemberTable Of(const Addresses& founders) { return {founders, founders, {}, {}}; }
  // Returns DataLoss if Encode did not write `bytes`.
  static absl::StatusOr<MemberTable> Decode(std::string_view bytes);

  std::string Encode() const;
  // Applies a command that is not the user's.
  void Apply(const Envelope& command);
  // Returns a checksum of the founders, so that members with different lists reject each other.
  uint64_t ClusterId() const;
  // Returns the cluster ID of hellos, which each recovery changes.
  uint64_t NetworkId() const { return ClusterId() + recovery_id; }

  friend bool operator==(const MemberTable&, const MemberTable&) = default;

  Addresses founders;
  Addresses members;
  // The data ID of each member that may have voted or acknowledged entries. It must not return with
  // other data.
  std::map<NodeId, uint64_t> started;
  std::set<NodeId> removed;
  std::set<NodeId> learners = {};  // the members that are not promoted
  uint64_t recovery_id = 0;        // of the last recovery; unique, and greater than those before
};

}  // namespace conclave::raft::library
