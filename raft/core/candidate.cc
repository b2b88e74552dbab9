#include "raft/core/candidate.h"

#include <algorithm>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "raft/core/durability.h"
#include "raft/core/follower.h"
#include "raft/core/leader.h"
#include "raft/core/lost_entries.h"
#include "raft/core/quorum.h"
#include "raft/core/reads.h"

namespace conclave::raft {
namespace {

// The requests carry the term campaigned in. They leave after everything so far is durable: a
// member that forgot its vote for itself in a crash could vote for another in the same term, or win
// the same term twice.
void AskForVotes(CoreState& state, const Candidate& candidate) {
  const Term term = candidate.asked;
  CHECK(candidate.pre_vote ? term > state.term : term == state.term);
  const VoteRequest request{.pre_vote = candidate.pre_vote,
                            .transfer = candidate.transfer,
                            .last_index = state.log.last_index(),
                            .last_term = state.log.last_term()};
  for (NodeId member : state.configuration().Members()) {
    if (member == state.config.id || !state.configuration().IsVoter(member)) continue;
    if (SEEDED_BUG(kCampaignBeforeSync)) {
      state.Send(member, request);
      state.messages.back().term = term;
      continue;
    }
    state.SendAfterDurable(member, request);
    state.after_durable.back().term = term;
  }
}

void BecomeCandidate(CoreState& state, Candidate candidate) {
  CHECK(CanLead(state));
  CHECK(state.leader() == nullptr);
  FailReads(state);
  ResetElectionTimer(state);
  state.role.emplace<Candidate>(std::move(candidate));
}

// Restarted followers can form a quorum before their leader has reconnected. Within an election
// timeout, that leader has either reached them or stepped down.
bool LeaderMayStillConnect(const CoreState& state) {
  CHECK(state.LeaderId() == kNoNode);
  return state.now < state.early_until && !state.silent_voters.empty() &&
         !SEEDED_BUG(kEarlyCampaignDeposes);
}

void CountVote(CoreState& state, NodeId voter, bool granted) {
  CHECK(state.candidate() != nullptr);
  CHECK(voter == state.config.id || state.configuration().IsVoter(voter));
  Candidate& candidate = *state.candidate();
  // A refusal may be late, and be an answer to an earlier attempt; a grant cannot.
  candidate.votes[voter] |= granted;
  const VoteResult result = TallyVotes(state.configuration(), [&](NodeId node) {
    const auto vote = candidate.votes.find(node);
    return vote == candidate.votes.end() ? std::nullopt : std::optional(vote->second);
  });
  switch (result) {
    case VoteResult::kPending:
      return;
    case VoteResult::kWon:
      if (!candidate.pre_vote) {
        state.campaign_timeout = state.config.election_timeout;
        state.silent_voters.clear();
        return BecomeLeader(state);
      }
      if (LeaderMayStillConnect(state)) return;
      if (CanLead(state)) return StartElection(state, /*transfer=*/false);
      return BecomeFollower(state, state.term, kNoNode);  // its disk has come to stall meanwhile
    case VoteResult::kLost:  // a new attempt comes with the election timer
      SIM_REACHED("raft.election.lost");
      return BecomeFollower(state, state.term, kNoNode);
  }
}

}  // namespace

bool CanLead(const CoreState& state) {
  return state.MayCampaign() && !IsIncomplete(state) && !DoubtsLog(state) &&
         !state.installing.has_value() && !DiskStalls(state);
}

void AllowEarlyCampaign(CoreState& state) {
  CHECK(state.config.campaigns_early && state.silent_voters.empty());
  state.campaign_timeout = state.config.heartbeat_interval;
  state.early_until = state.now + state.config.election_timeout;
  for (NodeId member : state.configuration().Members()) {
    if (member != state.config.id && state.configuration().IsVoter(member)) {
      state.silent_voters.insert(member);
    }
  }
}

void NoteLeaderless(CoreState& state, const Message& message) {
  CHECK(message.from != state.config.id);
  const auto* response = std::get_if<VoteResponse>(&message.body);
  const bool grants = response != nullptr && response->granted;
  if (grants || std::holds_alternative<VoteRequest>(message.body)) {
    state.silent_voters.erase(message.from);
  }
}

void StartPreVote(CoreState& state) {
  CHECK(state.leader() == nullptr);
  if (state.candidate() != nullptr) SIM_REACHED("raft.election.tried_again");
  // Grants carry the term that they were asked for. Each attempt asks for another one, or a grant
  // of an earlier attempt, from before its giver heard the leader again, would count for this one.
  // The election is for the next term all the same.
  const Term before =
      SEEDED_BUG(kEarlierPreVoteCounted) ? state.term : std::max(state.term, state.last_pre_vote);
  state.last_pre_vote = before.Next();
  BecomeCandidate(state, {.pre_vote = true,
                          .transfer = false,
                          .asked = state.last_pre_vote,
                          .own_vote = {},
                          .votes = {}});
  const Candidate& candidate = *state.candidate();
  AskForVotes(state, candidate);
  CountVote(state, state.config.id, true);
}

void StartElection(CoreState& state, bool transfer) {
  CHECK(state.leader() == nullptr);
  ++state.term;
  state.vote = state.config.id;
  state.hard_state_dirty = true;
  AllowTimeForElection(state);
  BecomeCandidate(state, {.pre_vote = false,
                          .transfer = transfer,
                          .asked = state.term,
                          .own_vote = state.last_write.Next(),
                          .votes = {}});
  const Candidate& candidate = *state.candidate();
  CHECK(candidate.own_vote > state.last_write);  // it is yet to be written
  AskForVotes(state, candidate);
}

void OnVoteResponse(CoreState& state, NodeId from, Term term, const VoteResponse& response) {
  CHECK(from != state.config.id);
  CHECK(term == state.term || (response.pre_vote && response.granted));
  const Candidate* candidate = state.candidate();
  if (candidate == nullptr || candidate->pre_vote != response.pre_vote) {
    SIM_REACHED("raft.election.late_answer");
    return;
  }
  if (!state.configuration().IsVoter(from)) return;
  // A refusal carries the term of who refuses.
  if (response.granted && term != candidate->asked) {
    SIM_REACHED("raft.election.grant_of_earlier_attempt");
    return;
  }
  CountVote(state, from, response.granted);
}

void AllowTimeForSlowVoters(CoreState& state, WriteId write) {
  CHECK(state.disk_moved <= state.now);
  const Candidate* candidate = state.candidate();
  if (candidate == nullptr || candidate->pre_vote || write != candidate->own_vote) return;
  const Duration took = state.now - state.disk_moved;
  if (took <= state.config.election_timeout / 2) return;
  ResetElectionTimer(state);
  // After a stall that has ended, the others are fast again.
  state.election_at += std::min(took, 2 * state.config.election_timeout);
}

void CountOwnVote(CoreState& state, WriteId write) {
  CHECK(write <= state.last_write);
  const Candidate* candidate = state.candidate();
  if (candidate == nullptr || candidate->pre_vote || write < candidate->own_vote) return;
  CHECK(state.vote == state.config.id);
  CountVote(state, state.config.id, true);
}

}  // namespace conclave::raft
