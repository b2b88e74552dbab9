#include "jepsen-style-tests/explore/useless_mail.h"

#include "raft/core/overloaded.h"

namespace conclave::explore {
namespace {

// Whoever gets one of an earlier term has nothing to say to it (raft/core/terms.cc).
bool IsIgnoredInLaterTerm(const raft::MessageBody& body) {
  return std::visit(raft::Overloaded{
                        [](const raft::VoteResponse&) { return true; },
                        [](const raft::AppendResponse&) { return true; },
                        [](const raft::HeartbeatResponse&) { return true; },
                        [](const raft::ReadIndexResponse&) { return true; },
                        [](const raft::TimeoutNow&) { return true; },
                        [](const raft::SnapshotOffer&) { return true; },
                        [](const auto&) { return false; },
                    },
                    body);
}

// A peer's match index never falls while its leader leads, unless the peer is removed or has lost
// entries. What says less than is known changes nothing but the rounds of reads.
bool IsOutdone(const World& world, const raft::Leader& leader, raft::NodeId from,
               const raft::AppendResponse& response) {
  if (world.limit(Act::kRead) > 0 || world.limit(Act::kChange) > 0) return false;
  const raft::LogIndex match = leader.At(from).progress.match();
  return response.accepted ? response.index < match : response.index <= match;
}

// Returns true for a message that is lost in a narrowed world.
bool IsCutOff(const raft::Message& message) {
  if (message.to == raft::NodeId(3)) return message.from == raft::NodeId(1);
  return message.to != raft::NodeId(2) && message.term > raft::Term(1);
}

}  // namespace

bool IsUseless(const World& world, const Member& member, const Mail& mail) {
  const auto* message = std::get_if<raft::Message>(&mail);
  if (message == nullptr) return false;
  const raft::CoreState& core = member.core;
  if (world.narrowed && core.commit > raft::LogIndex(0) && IsCutOff(*message)) return true;
  // Not even a crash takes the member back to an earlier term.
  const raft::Term term = member.disk.hard_state.term;
  if (message->term < term) return IsIgnoredInLaterTerm(message->body);
  if (message->term > term || core.term > term) return false;
  const auto* vote = std::get_if<raft::VoteResponse>(&message->body);
  // A grant of a pre-vote is for a later term than that of whoever asked for it. A refusal counts
  // whenever it comes, but in the last term nobody asks again.
  if (vote != nullptr && vote->pre_vote) return vote->granted || term >= raft::Term(world.terms);
  const auto* response = std::get_if<raft::AppendResponse>(&message->body);
  const bool answers_leader =
      response != nullptr || std::holds_alternative<raft::HeartbeatResponse>(message->body);
  // Nobody campaigns twice in a term, or leads it again after having ceased to.
  const bool campaigns = core.candidate() != nullptr && !core.candidate()->pre_vote;
  if (vote != nullptr) return !campaigns;
  if (!answers_leader || campaigns) return false;
  const raft::Leader* leader = core.leader();
  if (leader == nullptr) return true;
  return response != nullptr && IsOutdone(world, *leader, message->from, *response);
}

}  // namespace conclave::explore
