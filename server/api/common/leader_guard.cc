#include "server/api/common/leader_guard.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/probe.h"
#include "kvstore/errors.h"

namespace conclave::server {

LeaderGuard::LeaderGuard(Executor* lane, Duration election_timeout)
    : lane_(lane), patience_(3 * election_timeout), lost_at_(lane->Now()) {}

LeaderGuard::~LeaderGuard() {
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

void LeaderGuard::Watch(const CallRef& call) {
  if (calls_.size() >= forget_at_) Forget();
  calls_.push_back({call, lane_->Now()});
  if (!leader_known_) SIM_REACHED("api.stream_begins_without_leader");
  ArmTimer();
}

void LeaderGuard::Forget() {
  std::erase_if(calls_, [](const Guarded& guarded) {
    const CallRef call = guarded.call.lock();
    return call == nullptr || !call->open();
  });
  forget_at_ = std::max<size_t>(64, 2 * calls_.size());
}

void LeaderGuard::OnRoleChange(const raft::RoleChange& change) {
  const bool known = change.leader != raft::kNoNode;
  if (known == std::exchange(leader_known_, known)) return;
  if (known) {
    if (timer_ != 0) lane_->CancelTimer(std::exchange(timer_, 0));
    return;
  }
  lost_at_ = lane_->Now();
  ArmTimer();
}

Instant LeaderGuard::EndOf(const Guarded& guarded) const {
  return std::max(guarded.since, lost_at_) + patience_;
}

void LeaderGuard::ArmTimer() {
  if (leader_known_ || timer_ != 0 || calls_.empty()) return;
  timer_ = lane_->RunAt(EndOf(calls_.front()), [this] {
    timer_ = 0;
    EndLate();
    ArmTimer();
  });
}

void LeaderGuard::EndLate() {
  const auto first_to_stay = std::ranges::find_if(
      calls_, [this, now = lane_->Now()](const Guarded& guarded) { return EndOf(guarded) > now; });
  const std::vector<Guarded> late(std::make_move_iterator(calls_.begin()),
                                  std::make_move_iterator(first_to_stay));
  calls_.erase(calls_.begin(), first_to_stay);
  for (const Guarded& guarded : late) {
    if (const CallRef call = guarded.call.lock(); call != nullptr) call->Finish(kv::ErrNoLeader());
  }
}

}  // namespace conclave::server
