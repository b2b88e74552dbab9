#include "jepsen-style-tests/explore/judge.h"

#include <variant>

#include "absl/hash/hash.h"

namespace conclave::explore {
namespace {

using raft::ClusterChecker;
using raft::RequestChecker;

// The log with all that is being written to it.
raft::Disk LogOf(const raft::CoreState& core) {
  const raft::LogIndex start = core.log.start();
  return {.hard_state = {core.term, core.vote},
          .start = {start, *core.log.TermAt(start), core.configurations.At(start)},
          .entries = core.log.Slice(core.log.first_index(), core.log.last_index())};
}

// In the order in which a member does it (raft/core/testing/test_cluster.cc).
void TellCluster(ClusterChecker& cluster, const Move& move, const Reaction& reaction,
                 ClusterChecker::Holds holds) {
  const Member& member = reaction.after;
  const raft::NodeId id = member.core.config.id;
  const raft::Output& output = reaction.output;
  const raft::Disk log = LogOf(member.core);
  if (move.step.act == Act::kWrite) cluster.OnHardState(id, member.disk.hard_state);
  for (const Mail& mail : reaction.sent) {
    const auto* message = std::get_if<raft::Message>(&mail);
    if (message != nullptr) cluster.OnSent(*message, member.disk);
  }
  if (output.append.has_value()) cluster.OnWritten(id, log, output.append->entries);
  if (output.role_change.has_value() && output.role_change->role == raft::RoleName::kLeader) {
    cluster.OnLeader(id, member.core.term, member.core.configuration(), log, member.disk);
  }
  cluster.OnCommit(id, member.core.commit, member.core.configuration(), log, holds);
  for (const raft::Entry& entry : output.apply) {
    const bool command = entry.kind == raft::EntryKind::kCommand;
    cluster.OnApply(id, entry.index, command ? entry.payload.view() : "", member.disk);
  }
}

void TellRequests(RequestChecker& requests, const Reaction& reaction) {
  const raft::NodeId id = reaction.after.core.config.id;
  for (const raft::ProposalFailed& failed : reaction.output.proposals_failed) {
    // Else it is a change of membership.
    if (failed.id == raft::ProposalId(0)) continue;
    requests.OnProposalFailed(CommandText(static_cast<uint32_t>(failed.id.value() - 1)));
  }
  for (const raft::ReadReady& ready : reaction.output.reads_ready) {
    requests.OnReadReady(id, ready.read, ready.index);
  }
  for (const raft::ReadFailed& failed : reaction.output.reads_failed) {
    requests.OnReadFailed(id, failed.read);
  }
  requests.OnCommit();
}

void TellOfRequest(RequestChecker& requests, const Member& before, const Step& step) {
  const raft::NodeId id = before.core.config.id;
  if (step.act == Act::kCommand) requests.OnProposed(before.core.term, CommandText(step.which));
  if (step.act == Act::kRead) requests.OnReadRequested(id, ReadOf(step.which));
  if (step.act == Act::kCrash) requests.OnCrash(id);
}

}  // namespace

size_t HistoryHash::operator()(const History& history) const {
  size_t hash = history.cluster.committed.size();
  for (const auto& [voter, candidate] : history.cluster.votes) {
    hash = absl::HashOf(hash, voter, candidate);
  }
  for (const auto& written : history.cluster.written) hash = absl::HashOf(hash, written.size());
  return absl::HashOf(hash, history.cluster.leaders, history.requests.reads);
}

uint32_t Judge::After(uint32_t history, uint32_t number, MemberBits holders,
                      std::vector<std::string>* problems) {
  const Move& move = moves_.move(number);
  if (!move.told) return history;
  const std::tuple key(history, number, holders);
  const auto known = known_.find(key);
  if (known != known_.end()) return known->second;
  const Reaction reaction = moves_.Again(move);
  raft::Findings findings;
  ClusterChecker cluster(&findings, histories_[history].cluster);
  RequestChecker requests(&cluster, &findings, histories_[history].requests);
  TellOfRequest(requests, moves_.member(move.before), move.step);
  TellCluster(cluster, move, reaction, [&](raft::NodeId id, raft::LogIndex, raft::Term) {
    return (holders >> (id.value() - 1) & 1) != 0;
  });
  TellRequests(requests, reaction);
  for (const raft::MessageRefused& refused : reaction.output.refused) {
    findings.Report("a member refuses what another said: " + refused.why);
  }
  const uint32_t after = histories_.Number({cluster.memory(), requests.memory()});
  if (findings.problems().empty()) known_[key] = after;
  problems->insert(problems->end(), findings.problems().begin(), findings.problems().end());
  return after;
}

}  // namespace conclave::explore
