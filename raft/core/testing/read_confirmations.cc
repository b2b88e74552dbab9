#include "raft/core/testing/read_confirmations.h"

#include <variant>

#include "raft/core/testing/cluster_checker.h"

namespace conclave::raft {
namespace {

bool AreQuorum(const std::set<NodeId>& members, const Configuration& configuration) {
  return IsQuorum(configuration, [&](NodeId id) { return members.contains(id); });
}

}  // namespace

void ReadConfirmations::OnSent(const Message& message, const Configuration& configuration,
                               const Disk& log, LogIndex committed) {
  last_sent_[{message.to, message.term, message.from}] = ++messages_;
  if (const auto* request = std::get_if<ReadIndexRequest>(&message.body)) {
    requests_[{message.from, request->read}] = {.sent = messages_, .committed = committed};
  }
  const auto* response = std::get_if<ReadIndexResponse>(&message.body);
  if (response == nullptr) return;
  const auto request = requests_.extract({message.to, response->read});
  if (request.empty() || !response->ok) return;

  const LogIndex index = response->index;
  findings_.Expect(index >= request.mapped().committed,
                   "read index: {} gives {} the index {}, but {} was committed before it asked",
                   message.from.value(), message.to.value(), index.value(),
                   request.mapped().committed.value());
  findings_.Expect(index < log.start.index || log.TermAt(index) == message.term,
                   "read index: {} answers {} before it has committed in term {}",
                   message.from.value(), message.to.value(), message.term.value());

  Answer answer{.reader = message.to, .witnesses = {message.from}};
  const auto end = last_sent_.lower_bound({message.from, message.term.Next(), kNoNode});
  for (auto it = last_sent_.lower_bound({message.from, message.term, kNoNode}); it != end; ++it) {
    if (it->second >= request.mapped().sent) answer.witnesses.insert(std::get<2>(it->first));
  }
  if (AreQuorum(answer.witnesses, configuration)) return;
  unconfirmed_[message.from].push_back(std::move(answer));
}

void ReadConfirmations::AfterEvent(NodeId member, const Configuration& configuration) {
  const auto answers = unconfirmed_.extract(member);
  if (answers.empty()) return;
  for (const Answer& answer : answers.mapped()) {
    findings_.Expect(AreQuorum(answer.witnesses, configuration),
                     "read index: {} answers {}, but no quorum has confirmed it since the request",
                     member.value(), answer.reader.value());
  }
}

}  // namespace conclave::raft
