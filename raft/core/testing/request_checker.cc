#include "raft/core/testing/request_checker.h"

#include "base/check.h"

namespace conclave::raft {

void RequestChecker::OnProposed(Term term, const std::string& payload) {
  findings_.Expect(memory_.proposed.emplace(payload, term).second, "{} was proposed twice",
                   payload);
}

void RequestChecker::OnProposalFailed(const std::string& payload) {
  memory_.refused.insert(payload);
  findings_.Expect(!memory_.committed.contains(payload), "{} was committed, and refused", payload);
}

void RequestChecker::OnCommit() {
  while (memory_.checked < cluster_.committed())
    CheckCommitted(cluster_.Committed(++memory_.checked));
}

void RequestChecker::CheckCommitted(const Entry& entry) {
  if (entry.kind != EntryKind::kCommand) return;
  const std::string payload(entry.payload.view());
  memory_.committed.insert(payload);
  findings_.Expect(!memory_.refused.contains(payload), "{} was refused, and committed", payload);
  const auto proposed = memory_.proposed.find(payload);
  findings_.Expect(proposed != memory_.proposed.end() && proposed->second == entry.term,
                   "{} was committed in term {}, where it was not proposed", payload,
                   entry.term.value());
}

void RequestChecker::OnReadRequested(NodeId member, ReadId read) {
  CHECK(memory_.reads.emplace(std::pair(member, read), cluster_.committed()).second);
}

void RequestChecker::OnReadReady(NodeId member, ReadId read, LogIndex index) {
  const auto asked = memory_.reads.find({member, read});
  if (!findings_.Expect(asked != memory_.reads.end(), "a read of {} was answered twice",
                        member.value())) {
    return;
  }
  findings_.Expect(index >= asked->second, "a read of {} at {} misses {}, committed before it came",
                   member.value(), index.value(), asked->second.value());
  memory_.reads.erase(asked);
}

void RequestChecker::OnReadFailed(NodeId member, ReadId read) {
  findings_.Expect(memory_.reads.erase({member, read}) == 1, "a read of {} was answered twice",
                   member.value());
}

void RequestChecker::OnCrash(NodeId member) {
  std::erase_if(memory_.reads, [&](const auto& read) { return read.first.first == member; });
}

}  // namespace conclave::raft
