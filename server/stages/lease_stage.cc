#include "server/stages/lease_stage.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {

namespace {

// Says that a proposal certainly came to nothing. One that timed out after it was proposed is still
// in the log of this term, and is applied if any of it is.
bool CertainlyNot(const absl::Status& status) {
  return status == kv::ErrNotLeader() || status == kv::ErrTooManyRequests() ||
         // Users are asked for since it was proposed, and it names nobody.
         status == kv::ErrUserNameEmpty() ||
         absl::IsDeadlineExceeded(status);  // never proposed (proposer.cc)
}

}  // namespace

LeaseStage::LeaseStage(const LeaseStageOptions& options, Executor* lane, kv::Lessor* lessor,
                       CommandProposer* proposer)
    : options_(options),
      lane_(lane),
      lessor_(lessor),
      proposer_(proposer),
      next_id_(options.first_id) {}

LeaseStage::~LeaseStage() {
  *alive_ = false;
  if (timer_ != 0) lane_->CancelTimer(timer_);
  if (checkpoint_timer_ != 0) lane_->CancelTimer(checkpoint_timer_);
}

// Two bytes of the member's id as in etcd, where people tell by them who has granted a lease.
int64_t LeaseStage::DrawId() {
  const uint64_t member = options_.member.value() << 48;
  while (true) {
    const uint64_t id = member | next_id_++ % (uint64_t{1} << 48);
    const auto positive = static_cast<int64_t>(id & 0x7fffffffffffffff);
    if (positive != 0 && !lessor_->Exists(positive)) return positive;
  }
}

void LeaseStage::MeasureTenure(const raft::RoleChange& change) {
  if (change.leader == leader_ && change.term == leader_term_) return;
  if (leader_ != raft::kNoNode) last_tenure_ = lane_->Now() - leader_since_;
  leader_ = change.leader;
  leader_term_ = change.term;
  leader_since_ = lane_->Now();
}

void LeaseStage::OnRoleChange(const raft::RoleChange& change) {
  MeasureTenure(change);
  const bool same = leading_ && change.role == raft::RoleName::kLeader && change.term == term_;
  if (same) return;
  if (lessor_->promoted()) SIM_REACHED("lease.demoted");
  if (!SEEDED_BUG(kDeposedLeaderRevokes)) lessor_->Demote();
  leading_ = change.role == raft::RoleName::kLeader;
  term_ = change.term;
}

void LeaseStage::OnApplied(raft::Term term) {
  if (!leading_) return;
  if (!lessor_->promoted()) {
    if (term != term_) {
      SIM_REACHED("lease.promotion_waits_for_own_term");
      return;
    }
    if (lessor_->size() > 0) SIM_REACHED("lease.promoted_with_leases");
    lessor_->Promote(lane_->Now(), options_.extend_on_promotion,
                     {.step_min = options_.checkpoint_step_min, .last_tenure = last_tenure_});
  }
  lessor_->StartClocks(lane_->Now());
  Schedule();
  ScheduleCheckpoints();
}

void LeaseStage::Schedule() {
  const Instant next = lessor_->NextExpiry();
  if (next == kNever || revokes_under_way_ >= options_.revokes_under_way_max) return;
  const Instant at = std::max(next, lane_->Now() + options_.scan_interval_min);
  if (timer_ != 0) {
    if (timer_at_ <= at) return;
    lane_->CancelTimer(timer_);
  }
  timer_at_ = at;
  timer_ = lane_->RunAt(at, [this] {
    timer_ = 0;
    Scan();
  });
}

void LeaseStage::Scan() {
  if (!lessor_->promoted()) return;
  const size_t room = options_.revokes_under_way_max - revokes_under_way_;
  const auto expired =
      lessor_->TakeExpired(lane_->Now(), std::min(room, options_.revokes_per_scan_max));
  for (int64_t id : expired) {
    AdmitRevoke(id) ? Revoke(id) : lessor_->RetryAt(id, lane_->Now() + options_.revoke_retry);
  }
  Schedule();
}

// Every write waits for all revokes before it in the log.
bool LeaseStage::AdmitRevoke(int64_t id) {
  constexpr int64_t kUncountedKeys = 100;
  constexpr int64_t kKeysUnderWayMax = 20'000;
  const auto keys_of = [this](int64_t lease) {
    const kv::LeaseSize size = lessor_->SizeOf(lease);
    return size.keys + size.key_bytes / 256;
  };
  int64_t keys = keys_of(id);
  if (keys <= kUncountedKeys) return true;
  std::erase_if(large_revokes_, [&](int64_t other) {
    return other == id || !lessor_->Expiring(other, lane_->Now());
  });
  for (const int64_t other : large_revokes_) keys += keys_of(other);
  if (!large_revokes_.empty() && keys > kKeysUnderWayMax) return false;
  large_revokes_.push_back(id);
  return true;
}

void LeaseStage::Revoke(int64_t id) {
  ++expired_total_;
  SIM_REACHED("lease.expired");
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  if (SEEDED_BUG(kDeposedLeaderRevokes)) {
    proposer_->Propose(kv::CommandKind::kLeaseRevoke, request.SerializeAsString(),
                       [](kv::ApplyResult) {});
    return;
  }
  ++revokes_under_way_;
  if (revokes_under_way_ == options_.revokes_under_way_max) SIM_REACHED("lease.revokes_wait");
  proposer_->ProposeAsLeader(kv::CommandKind::kLeaseRevoke, request.SerializeAsString(), term_,
                             [this, alive = alive_, id](const kv::ApplyResult& result) {
                               if (*alive) OnRevokeAnswered(id, result.status);
                             });
}

void LeaseStage::OnRevokeAnswered(int64_t id, const absl::Status& status) {
  --revokes_under_way_;
  if (!lessor_->promoted()) return;
  if (CertainlyNot(status)) lessor_->RetryAt(id, lane_->Now() + options_.revoke_retry);
  if (status == kv::ErrTimeout() || status == kv::ErrTimeoutDueToLeaderFail())
    AwaitRevoke(id, term_);
  Schedule();
}

// A revoke that has timed out is in the log, and may still be rejected when it is applied. A second
// one could end a new lease with the same ID, so it waits until an empty checkpoint has followed
// the first.
void LeaseStage::AwaitRevoke(int64_t id, raft::Term term) {
  lane_->RunAt(lane_->Now() + options_.revoke_retry, [this, alive = alive_, id, term] {
    if (!*alive || !lessor_->promoted() || term != term_ || !lessor_->Expiring(id, lane_->Now())) {
      return;
    }
    Propose({}, [this, id, term](const absl::Status& status) {
      if (!status.ok()) return AwaitRevoke(id, term);
      if (!lessor_->promoted() || term != term_) return;
      lessor_->RetryAt(id, lane_->Now());
      Schedule();
    });
  });
}

// ---- Checkpoints. ----

void LeaseStage::ScheduleCheckpoints() {
  const Instant next = lessor_->NextCheckpoint();
  if (next == kNever) return;
  const Instant at = std::max(next, checkpoints_from_);
  if (checkpoint_timer_ != 0) {
    if (checkpoint_timer_at_ <= at) return;
    lane_->CancelTimer(checkpoint_timer_);
  }
  checkpoint_timer_at_ = at;
  checkpoint_timer_ = lane_->RunAt(at, [this] {
    checkpoint_timer_ = 0;
    TakeCheckpoints();
  });
}

void LeaseStage::TakeCheckpoints() {
  if (!lessor_->promoted()) return;
  checkpoints_from_ = lane_->Now() + options_.checkpoint_pause;
  const kv::LeaseCheckpoints taken =
      lessor_->TakeCheckpoints(lane_->Now(), options_.leases_per_checkpoint_max);
  if (taken.leases.empty()) return ScheduleCheckpoints();
  SIM_REACHED("lease.checkpointed");
  Propose(taken, [this, term = term_](const absl::Status& status) {
    const bool dropped = CertainlyNot(status) && lessor_->promoted() && term == term_;
    if (!dropped) return;
    SIM_REACHED("lease.checkpoint_dropped");
    lessor_->DropCheckpoints();
    ScheduleCheckpoints();
  });
}

void LeaseStage::ForgetCheckpoint(int64_t id, absl::AnyInvocable<void(const absl::Status&)> done) {
  Propose(lessor_->FullAgain(id), [done = std::move(done)](const absl::Status& status) mutable {
    const bool again = status == kv::ErrNotLeader() || status == kv::ErrTooManyRequests();
    done(again ? kv::ErrNotPrimaryLessor() : status);
  });
}

// Those that are proposed later come later in the log: the proposer keeps their order, and makes no
// second attempt of what a leader proposes for itself.
void LeaseStage::Propose(const kv::LeaseCheckpoints& checkpoints,
                         absl::AnyInvocable<void(const absl::Status&)> done) {
  etcdserverpb::LeaseCheckpointRequest request;
  request.set_newest_grant(checkpoints.newest_grant);
  for (const kv::LeaseCheckpoint& checkpoint : checkpoints.leases) {
    etcdserverpb::LeaseCheckpoint& lease = *request.add_checkpoints();
    lease.set_id(checkpoint.id);
    lease.set_remaining_ttl(checkpoint.remaining_seconds);
  }
  proposer_->ProposeAsLeader(
      kv::CommandKind::kLeaseCheckpoint, request.SerializeAsString(), term_,
      [alive = alive_, done = std::move(done)](const kv::ApplyResult& result) mutable {
        if (*alive) done(result.status);
      });
}

}  // namespace conclave::server
