#include "raft/replica/pre_vote_pacer.h"

#include <tuple>
#include <utility>
#include <variant>

#include "base/probe.h"
#include "raft/core/state.h"

namespace conclave::server {

PreVotePacer::PreVotePacer(Executor* executor, const raft::Core* core, raft::Transport* transport,
                           const PeerCalls* peers, Deliver deliver)
    : executor_(executor),
      core_(core),
      transport_(transport),
      peers_(peers),
      deliver_(std::move(deliver)) {}

PreVotePacer::~PreVotePacer() {
  if (repeat_timer_ != 0) executor_->CancelTimer(repeat_timer_);
  if (release_timer_ != 0) executor_->CancelTimer(release_timer_);
}

bool PreVotePacer::IsCurrent() const {
  const raft::Candidate* const candidate = core_->state().candidate();
  return candidate != nullptr && candidate->pre_vote && candidate->asked == attempt_.asked;
}

void PreVotePacer::OnSending(const std::vector<raft::Message>& messages) {
  const raft::Candidate* const candidate = core_->state().candidate();
  if (candidate == nullptr || !candidate->pre_vote) return;
  for (const raft::Message& message : messages) {
    const auto* request = std::get_if<raft::VoteRequest>(&message.body);
    if (request == nullptr || !request->pre_vote || message.term != candidate->asked) continue;
    if (!IsCurrent()) attempt_ = {.asked = candidate->asked};
    attempt_.unanswered.insert_or_assign(message.to, message);
    RepeatAfter(core_->state().config.heartbeat_interval);
  }
}

bool PreVotePacer::Admit(const raft::Message& message) {
  if (!IsCurrent()) return true;
  if (const auto* request = std::get_if<raft::VoteRequest>(&message.body)) {
    if (request->pre_vote) OnRival(message.from, *request);
    return true;
  }
  const auto* response = std::get_if<raft::VoteResponse>(&message.body);
  if (response == nullptr || !response->pre_vote) return true;
  if (response->granted && message.term != attempt_.asked) return true;
  attempt_.unanswered.erase(message.from);
  if (!response->granted || release_timer_ == 0) return true;
  held_.insert_or_assign(message.from, message);
  return false;
}

void PreVotePacer::OnRival(raft::NodeId rival, const raft::VoteRequest& request) {
  const raft::CoreState& state = core_->state();
  const auto own_log = std::tuple(state.log.last_term(), state.log.last_index());
  const auto rival_log = std::tuple(request.last_term, request.last_index);
  if (rival_log < own_log) return;
  // The rival gets this member's grant, and may win with it.
  RepeatAfter(2 * state.config.heartbeat_interval);
  const bool is_better = rival_log > own_log || rival < state.config.id;
  if (!is_better || release_timer_ != 0 || std::exchange(attempt_.has_yielded, true)) return;
  SIM_REACHED("stages.pre_vote.yielded");
  // The rival needs a round trip and a sync before it asks for this member's vote.
  release_timer_ =
      executor_->RunAt(executor_->Now() + state.config.election_timeout / 2, [this] { Release(); });
}

void PreVotePacer::RepeatAfter(Duration delay) {
  if (repeat_timer_ != 0) executor_->CancelTimer(repeat_timer_);
  repeat_timer_ = executor_->RunAt(executor_->Now() + delay, [this] { Repeat(); });
}

void PreVotePacer::Repeat() {
  repeat_timer_ = 0;
  if (!IsCurrent() || attempt_.unanswered.empty()) return;
  // An established connection loses nothing, so a repeat would only add to its queue. On a new one,
  // the response is lost until the voter has connected too.
  const Instant new_since = executor_->Now() - core_->state().config.election_timeout / 2;
  std::vector<raft::Message> requests;
  for (const auto& [voter, request] : attempt_.unanswered) {
    if (peers_->ConnectedSince(voter).value_or(kNever) > new_since) requests.push_back(request);
  }
  if (!requests.empty()) {
    SIM_REACHED("stages.pre_vote.repeated");
    transport_->Send(std::move(requests));
  }
  RepeatAfter(core_->state().config.heartbeat_interval);
}

void PreVotePacer::Release() {
  release_timer_ = 0;
  for (auto& [voter, grant] : std::exchange(held_, {})) deliver_(std::move(grant));
}

}  // namespace conclave::server
