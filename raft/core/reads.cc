#include "raft/core/reads.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "raft/core/leader.h"
#include "raft/core/quorum.h"

namespace conclave::raft {
namespace {

void FailRead(CoreState& state, ReadId read) {
  state.reads_failed.push_back({read, RejectReason::kNoLeader});
}

void AnswerRead(CoreState& state, const WaitingRead& read, LogIndex index) {
  CHECK(read.from != kNoNode);
  CHECK(index <= state.commit);
  if (read.from == state.config.id) {
    state.reads_ready.push_back({read.read, index});
  } else {
    state.Send(read.from, ReadIndexResponse{.read = read.read, .ok = true, .index = index});
  }
}

void RefuseRead(CoreState& state, const WaitingRead& read) {
  CHECK(read.from != kNoNode);
  if (read.from == state.config.id) {
    FailRead(state, read.read);
  } else {
    state.Send(read.from, ReadIndexResponse{.read = read.read, .ok = false, .index = {}});
  }
}

// A round answers only reads that came before it began.
void AddRead(ReadRounds& rounds, const WaitingRead& read) {
  CHECK(rounds.running.empty() || rounds.running.back().number == rounds.round);
  const bool joins = SEEDED_BUG(kReadJoinsRoundUnderWay) && !rounds.running.empty();
  (joins ? rounds.running.back().reads : rounds.waiting).push_back(read);
}

// Answers the reads of each round that a quorum has echoed, this member counting for itself. An
// echo also confirms the earlier rounds, because they began before its own.
void FinishRounds(CoreState& state, Leader& leader) {
  std::vector<RunningRound>& running = leader.rounds.running;
  if (running.empty()) return;
  uint64_t echoed = MajorityValue(state.configuration(), [&](NodeId voter) {
    return voter == state.config.id ? leader.rounds.round : leader.At(voter).round_echoed;
  });
  CHECK(echoed <= leader.rounds.round);
  if (SEEDED_BUG(kReadWithoutRound) ||
      (SEEDED_BUG(kLeaseReadUnbounded) && state.now < QuorumDeadline(state)) ||
      (SEEDED_BUG(kEchoConfirmsLaterRounds) && echoed >= running.front().number)) {
    echoed = leader.rounds.round;
  }
  auto round = running.begin();
  for (; round != running.end() && round->number <= echoed; ++round) {
    for (const WaitingRead& read : round->reads) AnswerRead(state, read, round->index);
  }
  running.erase(running.begin(), round);
}

// Returns true if a read request of the leader's term from `sender` needs no round. The sender made
// the request after its reads arrived, so neither it nor the leader had entered a later term by
// then. If the two are a quorum, no later leader had been elected either. This proves nothing about
// any other read, which may have arrived after the request was sent.
bool RequestConfirmsLeader(const CoreState& state, const Leader& leader, NodeId sender) {
  CHECK(sender != state.config.id);
  CHECK(state.leader() == &leader);
  if (state.commit < leader.term_start && !SEEDED_BUG(kRequestBeforeOwnTermCommit)) return false;
  const Configuration& configuration = state.configuration();
  const auto in_pair = [&](NodeId voter) -> uint64_t {
    return voter == state.config.id || voter == sender ? 1 : 0;
  };
  if (SEEDED_BUG(kLearnerRequestConfirms) && configuration.IsLearner(sender)) return true;
  if (SEEDED_BUG(kRequestConfirmsMinority) && configuration.IsVoter(sender)) return true;
  if (SEEDED_BUG(kRequestIgnoresOldVoters)) {
    return MajorityValue({.voters = configuration.voters, .outgoing = {}, .learners = {}}, in_pair);
  }
  return MajorityValue(configuration, in_pair) == 1;
}

}  // namespace

void OnReadRequested(CoreState& state, ReadId read) {
  if (Leader* leader = state.leader()) return AddRead(leader->rounds, {read, state.config.id});
  const NodeId leader_id = state.LeaderId();
  if (leader_id == kNoNode) return FailRead(state, read);
  CHECK(state.follower() != nullptr);  // no other role knows a leader but itself
  std::deque<ForwardedRead>& reads = state.follower()->reads;
  CHECK_MSG(reads.empty() || reads.back().read < read, "a read id was used twice");
  reads.push_back({read, state.now});
  state.Send(leader_id, ReadIndexRequest{.read = read});
}

void OnReadIndexRequest(CoreState& state, NodeId from, Term term, const ReadIndexRequest& request) {
  CHECK(term <= state.term);
  CHECK(from != state.config.id);
  const WaitingRead read{request.read, from};
  Leader* leader = state.leader();
  if (leader == nullptr || term != state.term) {
    SIM_REACHED("raft.read.refused_not_leader");
    return RefuseRead(state, read);
  }
  if (!RequestConfirmsLeader(state, *leader, from)) return AddRead(leader->rounds, read);
  SIM_REACHED("raft.read.confirmed_by_request");
  AnswerRead(state, read, state.commit);
  if (Peer* peer = leader->Find(from); peer != nullptr && SEEDED_BUG(kRequestConfirmsOtherReads)) {
    OnRoundEcho(state, *leader, *peer, peer->round_sent);
  }
}

void OnReadIndexResponse(CoreState& state, const ReadIndexResponse& response) {
  Follower* follower = state.follower();
  if (follower == nullptr) return;
  const auto asked = std::find_if(follower->reads.begin(), follower->reads.end(),
                                  [&](const ForwardedRead& r) { return r.read == response.read; });
  if (asked == follower->reads.end()) {  // given up, or answered twice
    SIM_REACHED("raft.read.late_answer");
    return;
  }
  follower->reads.erase(asked);
  if (!response.ok) return FailRead(state, response.read);
  state.reads_ready.push_back({response.read, response.index});
}

void StartRound(CoreState& state, Leader& leader) {
  ReadRounds& rounds = leader.rounds;
  if (rounds.waiting.empty()) return;
  CHECK(rounds.running.size() <= state.config.read_rounds_max);
  if (rounds.running.size() == state.config.read_rounds_max) {
    SIM_REACHED("raft.read.waits_for_next_round");
    return;
  }
  // Before the term's first commit the leader may not know the last entries that others committed
  // (thesis 6.4).
  if (state.commit < leader.term_start && !SEEDED_BUG(kReadBeforeOwnTermCommit)) {
    SIM_REACHED("raft.read.waits_for_own_term");
    return;
  }
  if (!rounds.running.empty()) SIM_REACHED("raft.read.rounds_overlap");
  rounds.running.push_back({++rounds.round, state.commit, std::exchange(rounds.waiting, {})});
  FinishRounds(state, leader);  // at once if this member is a quorum by itself
}

void OnRoundEcho(CoreState& state, Leader& leader, Peer& peer, uint64_t round) {
  CHECK(round <= leader.rounds.round);  // else it was refused
  if (round < peer.round_echoed) SIM_REACHED("raft.read.late_echo");
  peer.round_echoed =
      std::max(peer.round_echoed, SEEDED_BUG(kStaleEchoCounted) ? peer.round_sent : round);
  FinishRounds(state, leader);
}

void RecountRound(CoreState& state, Leader& leader) {
  CHECK(state.leader() == &leader);
  FinishRounds(state, leader);
}

void FailReads(CoreState& state) {
  if (Follower* follower = state.follower()) {
    if (!follower->reads.empty()) SIM_REACHED("raft.read.failed_with_leader");
    for (const ForwardedRead& read : std::exchange(follower->reads, {})) FailRead(state, read.read);
  }
  Leader* leader = state.leader();
  if (leader == nullptr) return;
  for (const RunningRound& round : std::exchange(leader->rounds.running, {})) {
    SIM_REACHED("raft.read.failed_on_step_down");
    for (const WaitingRead& read : round.reads) RefuseRead(state, read);
  }
  for (const WaitingRead& read : std::exchange(leader->rounds.waiting, {})) RefuseRead(state, read);
  CHECK(leader->rounds.running.empty() && leader->rounds.waiting.empty());
}

void ExpireReads(CoreState& state) {
  Follower* follower = state.follower();
  while (follower != nullptr && !follower->reads.empty() && state.now >= ReadsDeadline(state)) {
    SIM_REACHED("raft.read.forwarded_timed_out");
    FailRead(state, follower->reads.front().read);
    follower->reads.pop_front();
  }
}

Instant ReadsDeadline(const CoreState& state) {
  const Follower* follower = state.follower();
  if (follower == nullptr || follower->reads.empty()) return kNever;
  CHECK(follower->reads.front().asked <= state.now);
  // The caller asks again much sooner. An early deadline would only discard every response of a
  // leader on slow links.
  constexpr int kElectionTimeouts = 5;
  return follower->reads.front().asked + kElectionTimeouts * state.config.election_timeout;
}

}  // namespace conclave::raft
