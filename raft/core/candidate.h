// Elections: first a pre-vote that changes nothing (thesis 9.6), then the real one (3.4). Only
// voters campaign (4.2.2). Answering other members' requests is in votes.h. Raft lane.
#pragma once

#include "raft/core/state.h"

namespace conclave::raft {

// False for who has no vote, has lost entries, takes a snapshot in, or has a disk that stalls.
bool CanLead(const CoreState& state);

// Shortens the election timeout of a member that has restarted, until it knows a leader.
void AllowEarlyCampaign(CoreState& state);
// Removes the sender from CoreState::silent_voters if `message` shows that it has no leader.
void NoteLeaderless(CoreState& state, const Message& message);

// The election timeout has passed: asks whether an election could be won, or holds it at once if no
// other voter is needed. A member that cannot win stays in its term, so that it disturbs nobody
// when it comes back.
void StartPreVote(CoreState& state);

// Enters the next term and asks for votes. With `transfer`, members that hear the old leader vote
// all the same (3.10).
void StartElection(CoreState& state, bool transfer);

// `term` is the response's: our own, or for a granted pre-vote the one it was asked for.
void OnVoteResponse(CoreState& state, NodeId from, Term term, const VoteResponse& response);

// Extends the election if this candidate's own vote has needed long to become durable with `write`.
// The other voters probably need as long. Must precede OnAppended.
void AllowTimeForSlowVoters(CoreState& state, WriteId write);

// `write` and all before it are durable. A candidate's vote for itself counts from then on.
void CountOwnVote(CoreState& state, WriteId write);

}  // namespace conclave::raft
