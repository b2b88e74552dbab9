#include "raft/replica/proposer.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {

namespace {

// The low bits of a proposal id count the attempts of one request, so that a late refusal of an
// attempt given up is not taken for a refusal of the present one.
constexpr int kAttemptBits = 16;

size_t WindowBytes(const Bytes& payload) { return payload.size() + raft::kEntryOverheadBytes; }

}  // namespace

Proposer::Proposer(const ProposerOptions& options, Executor* lane, WakeRaft wake_raft)
    : options_(options),
      lane_(lane),
      wake_raft_(std::move(wake_raft)),
      next_request_id_(options.first_request_id) {}

Proposer::~Proposer() {
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

absl::StatusOr<uint64_t> Proposer::Admit(size_t bytes, bool is_control) {
  const auto bound = [is_control](size_t max) { return is_control ? max + max / 16 : max; };
  if (requests_.size() >= bound(options_.requests_max) ||
      bytes_ + bytes > bound(options_.bytes_max)) {
    ++failed_total_;
    return options_.errors.too_many_requests;
  }
  return next_request_id_++;
}

void Proposer::Propose(uint64_t request_id, Command command, Failed failed) {
  bytes_ += command.payload.size();
  Request& request = requests_[request_id];
  static_cast<Command&>(request) = std::move(command);
  request.failed = std::move(failed);
  deadlines_.emplace_back(lane_->Now() + options_.timeout, request_id);
  ArmTimer();
  waiting_.push_back(request_id);
  wake_raft_();
}

raft::ProposalId Proposer::AttemptId(uint64_t request_id, uint16_t attempt) const {
  const uint64_t number = ((request_id - options_.first_request_id) << kAttemptBits) | attempt;
  return raft::ProposalId(options_.first_proposal_id + number);
}

uint64_t Proposer::RequestIdOf(raft::ProposalId attempt) const {
  const uint64_t number = attempt.value() - options_.first_proposal_id;
  return (number >> kAttemptBits) + options_.first_request_id;
}

std::vector<raft::Proposal> Proposer::TakeProposals(raft::Term term, bool leading,
                                                    bool admits_writes) {
  std::vector<raft::Proposal> proposals;
  if (!leader_known_) return proposals;
  size_t bytes = 0;
  const auto take = [&](uint64_t id) {
    std::optional<raft::Proposal> proposal = StartAttempt(id, term, leading);
    if (!proposal) return;
    bytes += WindowBytes(proposal->payload);
    proposals.push_back(*std::move(proposal));
  };
  const auto may_write = [&] { return admits_writes && window_used_ < options_.window_bytes; };
  for (; !delayed_.empty() && bytes < options_.take_bytes_max; delayed_.pop_front()) {
    if (!may_write() && IsWrite(delayed_.front())) break;
    take(delayed_.front());
  }
  std::vector<uint64_t> ids;
  ids.swap(waiting_);
  size_t taken = 0;
  for (; taken < ids.size() && bytes < options_.take_bytes_max; ++taken) {
    if (may_write() || !IsWrite(ids[taken])) {
      take(ids[taken]);
    } else {
      SIM_REACHED("stages.proposal.delayed");
      delayed_.push_back(ids[taken]);
    }
  }
  waiting_.insert(waiting_.begin(), ids.begin() + static_cast<ptrdiff_t>(taken), ids.end());
  if (taken < ids.size() || (!delayed_.empty() && may_write())) wake_raft_();
  return proposals;
}

bool Proposer::IsWrite(uint64_t request_id) const {
  const auto found = requests_.find(request_id);
  return found != requests_.end() && !found->second.is_control;
}

void Proposer::LeaveWindow(Request& request) {
  if (!std::exchange(request.in_window, false)) return;
  window_used_ -= WindowBytes(request.payload);
  window_moved_ = lane_->Now();
}

void Proposer::EmptyStalledWindow() {
  if (leading_ || window_used_ < options_.window_bytes) return;
  if (lane_->Now() - window_moved_ < options_.window_stall_max) return;
  SIM_REACHED("stages.proposal.window_stalled");
  for (auto& [id, request] : requests_) LeaveWindow(request);
}

std::optional<raft::Proposal> Proposer::StartAttempt(uint64_t request_id, raft::Term term,
                                                     bool leading) {
  auto found = requests_.find(request_id);
  if (found == requests_.end()) {  // timed out meanwhile
    SIM_REACHED("stages.proposal.given_up_before_attempt");
    return std::nullopt;
  }
  Request& request = found->second;
  if (request.only_in_term && !(leading && *request.only_in_term == term)) {
    SIM_REACHED("stages.proposal.no_longer_leader");
    Fail(request_id, options_.errors.not_leader);
    return std::nullopt;
  }
  if (request.precondition && !request.precondition()) {
    Fail(request_id, options_.errors.member_not_found);
    return std::nullopt;
  }
  request.in_flight = true;
  if (!request.is_control) {
    request.in_window = true;
    window_used_ += WindowBytes(request.payload);
    window_moved_ = lane_->Now();
  }
  request.maybe_skipped = false;
  request.attempt_term = term;
  return raft::Proposal{AttemptId(request_id, request.attempt), request.payload, request.changes};
}

void Proposer::OnFailed(const std::vector<raft::ProposalFailed>& failed) {
  for (const raft::ProposalFailed& failure : failed) {
    const uint64_t id = RequestIdOf(failure.id);
    auto found = requests_.find(id);
    if (found == requests_.end() || !found->second.in_flight) continue;
    Request& request = found->second;
    if (AttemptId(id, request.attempt) != failure.id && !SEEDED_BUG(kLateRefusalTrusted)) {
      SIM_REACHED("stages.proposal.late_refusal");
      continue;
    }
    OnRefused(id, request, failure.reason);
  }
}

void Proposer::OnRefused(uint64_t request_id, Request& request, raft::RejectReason reason) {
  switch (reason) {
    case raft::RejectReason::kTooMany:
      SIM_REACHED("stages.proposal.refused_too_many");
      return Fail(request_id, options_.errors.too_many_requests);
    case raft::RejectReason::kChangeUnderWay:
      SIM_REACHED("stages.proposal.change_under_way");
      return Rest(request_id, request);
    case raft::RejectReason::kBadChange: {
      // Whoever proposed it has asked the state machine, which lags behind the log.
      SIM_REACHED("stages.proposal.bad_change");
      const bool removes = !request.changes.empty() &&
                           request.changes.front().kind == raft::MemberChangeKind::kRemove;
      return Fail(request_id,
                  removes ? options_.errors.member_not_found : options_.errors.member_exists);
    }
    case raft::RejectReason::kNoLeader:
    case raft::RejectReason::kTransferring:
      SIM_REACHED("stages.proposal.requeued_after_refusal");
      return Requeue(request_id, request);
  }
}

void Proposer::Requeue(uint64_t request_id, Request& request) {
  if (request.only_in_term && request.is_control) {
    Fail(request_id, options_.errors.not_leader);
    return;
  }
  Rest(request_id, request);
}

void Proposer::Rest(uint64_t request_id, Request& request) {
  request.in_flight = false;
  LeaveWindow(request);
  ++request.attempt;
  resting_.push_back(request_id);
  ArmTimer();
}

void Proposer::EndRest() {
  // Retried writes are older than those that flow control holds back.
  const auto writes = std::ranges::stable_partition(
      resting_, [this](uint64_t id) { return delayed_.empty() || !IsWrite(id); });
  delayed_.insert(delayed_.begin(), writes.begin(), writes.end());
  waiting_.insert(waiting_.begin(), resting_.begin(), writes.begin());
  resting_.clear();
  if ((!waiting_.empty() || !delayed_.empty()) && leader_known_) wake_raft_();
}

void Proposer::OnRoleChange(const raft::RoleChange& change) {
  leader_known_ = change.leader != raft::kNoNode;
  leading_ = change.leader == options_.member;
  if (!leader_known_) {
    for (auto& [id, request] : requests_) request.leader_lost |= request.in_flight;
  }
  if (leader_known_ && SEEDED_BUG(kProposalRetriedUnknown)) RequeueBefore(change.term);
  if (leader_known_) EndRest();
}

void Proposer::Complete(uint64_t request_id) {
  const auto found = requests_.find(request_id);
  if (found == requests_.end()) return;
  Request& request = found->second;
  bytes_ -= request.payload.size();
  LeaveWindow(request);
  if (!request.is_control) window_moved_ = lane_->Now();
  requests_.erase(found);
  while (!deadlines_.empty() && !requests_.contains(deadlines_.front().second)) {
    deadlines_.pop_front();
  }
}

void Proposer::Fail(uint64_t request_id, const absl::Status& status) {
  ++failed_total_;
  Failed failed = std::move(requests_.at(request_id).failed);
  Complete(request_id);
  failed(status);
}

void Proposer::OnAppliedTerm(raft::Term term) {
  if (term <= applied_term_) return;
  applied_term_ = term;
  RequeueBefore(term);
}

void Proposer::OnInstalled(raft::Term term) {
  for (auto& [id, request] : requests_) {
    request.maybe_skipped |= request.in_flight && request.attempt_term <= term;
  }
  OnAppliedTerm(term);
}

void Proposer::RequeueBefore(raft::Term term) {
  std::vector<uint64_t> lost;
  for (const auto& [id, request] : requests_) {
    if (request.in_flight && request.attempt_term < term) lost.push_back(id);
  }
  std::sort(lost.begin(), lost.end());  // in the order they came, whatever the table's order
  for (uint64_t id : lost) {
    Request& request = requests_.at(id);
    if (request.maybe_skipped && !SEEDED_BUG(kSkippedProposalRetried)) {
      SIM_REACHED("stages.proposal.maybe_skipped");
      Fail(id, TimeoutStatus(request));
    } else {
      Requeue(id, request);
    }
  }
  if (lost.empty()) return;
  SIM_REACHED("stages.proposal.requeued_after_term");
  EndRest();
}

void Proposer::ArmTimer() {
  if (timer_ != 0) return;
  constexpr Duration kPeriod = Milliseconds(20);
  timer_ = lane_->RunAt(lane_->Now() + kPeriod, [this] {
    timer_ = 0;
    ExpireOld();
    EmptyStalledWindow();
    EndRest();
    if (!requests_.empty()) ArmTimer();
  });
}

void Proposer::ExpireOld() {
  const Instant now = lane_->Now();
  while (!deadlines_.empty() && deadlines_.front().first <= now) {
    const uint64_t id = deadlines_.front().second;
    deadlines_.pop_front();
    auto found = requests_.find(id);
    if (found != requests_.end()) Fail(id, TimeoutStatus(found->second));
  }
}

absl::Status Proposer::TimeoutStatus(const Request& request) const {
  if (!request.in_flight) {
    SIM_REACHED("stages.proposal.timed_out_unproposed");
    return options_.errors.timeout_without_leader;
  }
  SIM_REACHED("stages.proposal.timed_out");
  if (request.leader_lost) return options_.errors.timeout_after_leader_loss;
  return options_.errors.timeout;
}

}  // namespace conclave::server
