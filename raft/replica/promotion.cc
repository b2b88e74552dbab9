#include "raft/replica/promotion.h"

namespace conclave::server {

void PromotionRule::Observe(Instant now, raft::LogIndex commit) {
  // The previous observation stays even if it is older, because no peer has the newest commit yet.
  while (observations_.size() > 1 && now - observations_.front().at > election_timeout_) {
    observations_.pop_front();
  }
  // A member that has just started does not know yet how much is committed.
  if (commit > raft::LogIndex(0)) observations_.push_back({now, commit});
}

bool PromotionRule::KeepsUp(const raft::PeerStatus& peer) const {
  return !observations_.empty() && peer.recently_active && !peer.needs_snapshot &&
         peer.match >= observations_.front().commit;
}

}  // namespace conclave::server
