// Ends leases, on the leader only (etcd-v3-behaviour.md section 7). A new leader starts every lease
// afresh once it has applied an entry of its own term, so that it knows every lease the old one
// granted; a lease that runs out is revoked through the log, as the leader of that very term or not
// at all. However many run out together, revokes come a few at a time, so that other writes find
// room between them. What leases that nobody renews have left is proposed now and then, many in one
// entry, so that the next leader does not give them their full TTL (kvstore/lease/lessor.h). On the
// raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "kvstore/lease/lessor.h"
#include "raft/core/core.h"
#include "server/stages/command_proposer.h"

namespace conclave::server {

struct LeaseStageOptions {
  // Ids of leases: this member, and where those of this run begin. Random, so that no other run of
  // it, and no other member whose id ends in the same two bytes, comes upon the same ones.
  raft::NodeId member = {};
  uint64_t first_id = 0;
  // Added to every lease by a new leader: the old one may have renewed it until it was deposed.
  Duration extend_on_promotion = Seconds(1);
  // Together at most 12,000 a second, evenly, because each costs as much as a put. The revokes of a
  // scan share one write to the log.
  size_t revokes_per_scan_max = 60;
  Duration scan_interval_min = Milliseconds(5);
  size_t revokes_under_way_max = 1024;        // sustains that rate up to a round trip of 85 ms
  Duration revoke_retry = Milliseconds(200);  // after a revoke that certainly came to nothing
  // A lease that has lost less of its TTL since its last checkpoint needs no other. Leases this
  // short have none. CheckpointPace says when that does not hold.
  Duration checkpoint_step_min = Seconds(30);  // unless leaders change often
  size_t leases_per_checkpoint_max = 1000;     // in one entry, of some 16 bytes each
  Duration checkpoint_pause = Seconds(1);      // at least, from one entry to the next
};

class LeaseStage {
 public:
  LeaseStage(const LeaseStageOptions& options, Executor* lane, kv::Lessor* lessor,
             CommandProposer* proposer);
  ~LeaseStage();
  LeaseStage(const LeaseStage&) = delete;
  LeaseStage& operator=(const LeaseStage&) = delete;

  void OnRoleChange(const raft::RoleChange& change);
  // After each apply drain: the term of its last entry.
  void OnApplied(raft::Term term);

  // A renewal has given the lease its full TTL, and is answered once no later leader can give it
  // less: `done` with OK. Otherwise with an error of the errors table; ErrNotPrimaryLessor if it is
  // worth asking again.
  void ForgetCheckpoint(int64_t id, absl::AnyInvocable<void(const absl::Status&)> done);

  // An id for a new lease, on any member: positive, and none that it knows has it.
  int64_t DrawId();

  uint64_t expired_total() const { return expired_total_; }

 private:
  void MeasureTenure(const raft::RoleChange& change);
  void Scan();
  // Returns false if the revoke must wait for those of other leases with many keys.
  bool AdmitRevoke(int64_t id);
  void Revoke(int64_t id);
  void OnRevokeAnswered(int64_t id, const absl::Status& status);
  void AwaitRevoke(int64_t id, raft::Term term);
  void Schedule();
  void TakeCheckpoints();
  void ScheduleCheckpoints();
  void Propose(const kv::LeaseCheckpoints& checkpoints,
               absl::AnyInvocable<void(const absl::Status&)> done);

  const LeaseStageOptions options_;
  Executor* const lane_;
  kv::Lessor* const lessor_;
  CommandProposer* const proposer_;
  uint64_t next_id_;
  bool leading_ = false;
  raft::Term term_;
  // Who leads, in which term and since when, as far as this member knows; and how long the one
  // before did. A process that has just started knows of none, and expects no better.
  raft::NodeId leader_;
  raft::Term leader_term_;
  Instant leader_since_;
  Duration last_tenure_{};
  TimerId timer_ = 0;
  Instant timer_at_ = kNever;
  size_t revokes_under_way_ = 0;
  std::vector<int64_t> large_revokes_;  // the leases that AdmitRevoke has counted
  TimerId checkpoint_timer_ = 0;
  Instant checkpoint_timer_at_ = kNever;
  Instant checkpoints_from_{};  // not before
  uint64_t expired_total_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
