// Decides when a learner keeps up well enough to get its vote. The server and the library share it.
// It does no I/O.
#pragma once

#include <deque>

#include "base/time.h"
#include "raft/core/core.h"

namespace conclave::server {

class PromotionRule {
 public:
  explicit PromotionRule(Duration election_timeout) : election_timeout_(election_timeout) {}

  // Notes the commit index. Call it regularly in every role, and before KeepsUp.
  void Observe(Instant now, raft::LogIndex commit);
  // Returns true if `peer` has stored a noted commit index within an election timeout. A distant
  // member is always a round trip behind, so a shorter limit would deny it its vote under load.
  bool KeepsUp(const raft::PeerStatus& peer) const;

 private:
  struct Observation {
    Instant at;
    raft::LogIndex commit;
  };

  const Duration election_timeout_;
  std::deque<Observation> observations_;  // oldest first
};

}  // namespace conclave::server
