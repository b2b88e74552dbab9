// The table of requests that wait for their log entry to be applied here, and the queue of those
// still to be proposed. A request is carried out once or not at all while its client waits: it is
// proposed again only when the last attempt is certain to have come to nothing (refused, or an
// entry of a later term was applied without it; docs/decisions/0003). On the raft lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/transport/error_values.h"

namespace conclave::server {

struct ProposerOptions {
  raft::NodeId member;
  // First request id and proposal id of this run. Those of all runs of a member must differ, so
  // that an old entry or a late refusal is not taken for one of this run: random numbers.
  uint64_t first_request_id = 1;
  uint64_t first_proposal_id = 0;
  // Handed to raft at once; the rest follows in the next drain.
  size_t take_bytes_max = 4 << 20;
  Duration timeout = Seconds(7);  // 5 s + 2 election timeouts (etcd-v3-behaviour.md section 11)
  size_t requests_max = 65536;    // beyond either bound: too many requests
  size_t bytes_max = 256 << 20;   // control commands may exceed both by a sixteenth
  // Writes that are proposed and not yet applied here. Further ones wait, in order.
  size_t window_bytes = 8 << 20;
  // A follower empties a full window when none of its writes was applied for this long, because
  // they may have been lost on the way to the leader.
  Duration window_stall_max = Seconds(1);
  raft::ErrorValues errors = {};
};

class Proposer {
 public:
  using Failed = absl::AnyInvocable<void(const absl::Status&)>;
  using WakeRaft = absl::AnyInvocable<void()>;

  struct Command {
    // Contains this member's ID and the request ID, so that the state machine can call Complete.
    Bytes payload = {};
    bool is_control = false;  // StateMachine::IsControl
    // If set, only the leader of this term proposes it. It fails with not_leader instead of being
    // forwarded. A control command is not retried either, and a write only within that term.
    std::optional<raft::Term> only_in_term = std::nullopt;
    // A configuration change, which waits while another one is in progress.
    std::vector<raft::MemberChange> changes = {};
    // If set, each attempt requires it to return true. The request otherwise fails with
    // member_not_found.
    std::function<bool()> precondition = nullptr;
  };

  Proposer(const ProposerOptions& options, Executor* lane, WakeRaft wake_raft);
  ~Proposer();
  Proposer(const Proposer&) = delete;
  Proposer& operator=(const Proposer&) = delete;

  // Returns the request ID for a command of about `bytes` bytes, or too_many_requests.
  absl::StatusOr<uint64_t> Admit(size_t bytes, bool is_control);
  // Queues the command that was just admitted. Calls `failed` later, unless Complete comes first.
  void Propose(uint64_t request_id, Command command, Failed failed);

  // The raft stage's side (RaftStageOwner). Takes only control commands unless `admits_writes`.
  std::vector<raft::Proposal> TakeProposals(raft::Term term, bool leading,
                                            bool admits_writes = true);
  void OnFailed(const std::vector<raft::ProposalFailed>& failed);
  void OnRoleChange(const raft::RoleChange& change);

  // The state machine's side: the request has been applied. Does nothing if it has failed before.
  void Complete(uint64_t request_id);
  // An entry of `term` was applied and every result up to it handed over: attempts of earlier terms
  // are void.
  void OnAppliedTerm(raft::Term term);
  // A snapshot took the place of the state, as of an entry of `term`: the entries it has skipped
  // are applied, and nobody was told which they were. An attempt of this term or an earlier one may
  // be among them, so it is not made again; a request whose outcome will never be known times out
  // (docs/internals/snapshots.md).
  void OnInstalled(raft::Term term);

  raft::NodeId member() const { return options_.member; }
  size_t pending() const { return requests_.size(); }
  uint64_t failed_total() const { return failed_total_; }

 private:
  struct Request : Command {
    Failed failed;
    uint16_t attempt = 0;
    bool in_flight = false;
    bool in_window = false;
    bool leader_lost = false;    // its leader went away while it was in flight
    bool maybe_skipped = false;  // its entry may be one that a snapshot has skipped
    raft::Term attempt_term;     // while in flight
  };

  raft::ProposalId AttemptId(uint64_t request_id, uint16_t attempt) const;
  uint64_t RequestIdOf(raft::ProposalId attempt) const;
  // Makes the request part of an attempt in `term`; nullopt if it is not to be proposed now.
  std::optional<raft::Proposal> StartAttempt(uint64_t request_id, raft::Term term, bool leading);
  // Returns true if the request is a write that is still unanswered.
  bool IsWrite(uint64_t request_id) const;
  void LeaveWindow(Request& request);
  void EmptyStalledWindow();
  // Its attempt was refused for a reason given by raft.
  void OnRefused(uint64_t request_id, Request& request, raft::RejectReason reason);
  // Its attempt is void; it rests before the next one.
  void Requeue(uint64_t request_id, Request& request);
  void Rest(uint64_t request_id, Request& request);
  void EndRest();
  // All attempts of earlier terms than `term` are void, but for those that a snapshot may have
  // skipped.
  void RequeueBefore(raft::Term term);
  void Fail(uint64_t request_id, const absl::Status& status);
  void ExpireOld();
  void ArmTimer();
  absl::Status TimeoutStatus(const Request& request) const;

  const ProposerOptions options_;
  Executor* const lane_;
  WakeRaft wake_raft_;
  uint64_t next_request_id_;
  absl::flat_hash_map<uint64_t, Request> requests_;
  std::vector<uint64_t> waiting_;  // to be proposed, in order
  std::deque<uint64_t> delayed_;   // writes that flow control has held back, in order
  size_t window_used_ = 0;         // bytes
  Instant window_moved_;           // when a write last entered or left it
  // Refused: tried again when the leader changes or the timer runs, not with whatever happens next,
  // for a refusal by a connection that is not there comes back at once.
  std::vector<uint64_t> resting_;
  std::deque<std::pair<Instant, uint64_t>> deadlines_;  // in order: the timeout is one and the same
  size_t bytes_ = 0;
  bool leader_known_ = false;
  bool leading_ = false;
  raft::Term applied_term_;
  TimerId timer_ = 0;
  uint64_t failed_total_ = 0;
};

}  // namespace conclave::server
