#include "raft/replica/catch_up.h"

#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {

CatchUp::CatchUp(const CatchUpOptions& options, Executor* lane, Seams seams)
    : options_(options), lane_(lane), seams_(std::move(seams)) {}

CatchUp::~CatchUp() { *alive_ = false; }

void CatchUp::Start() {
  if (SEEDED_BUG(kServedBeforeCaughtUp)) return End();
  Ask();
  OnPatienceOver();
}

void CatchUp::End() {
  if (std::exchange(over_, true)) return;
  seams_.over();
}

void CatchUp::Ask() {
  seams_.read([this, alive = alive_](const absl::Status& status) {
    if (!*alive || over_) return;
    if (status.ok()) return End();
    lane_->RunAt(lane_->Now() + options_.retry_after, [this, alive] {
      if (*alive && !over_) Ask();
    });
  });
}

// At the start of a cluster nothing is committed that this member could lack, until one of them
// leads.
void CatchUp::OnPatienceOver() {
  lane_->RunAt(lane_->Now() + options_.patience, [this, alive = alive_] {
    if (!*alive || over_) return;
    if (!options_.before && !(options_.founder && !seams_.leader_known())) {
      SIM_REACHED("stages.catch_up.takes_long");
      return OnPatienceOver();
    }
    SIM_REACHED("stages.catch_up.served_behind");
    End();
  });
}

}  // namespace conclave::server
