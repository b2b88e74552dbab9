#include "raft/library/logged_members.h"

#include "raft/library/envelope.h"
#include "raft/replica/backlog.h"

namespace conclave::raft::library {

bool LoggedMembers::OnAppend(const AppendTask& task) {
  while (!changes_.empty() && server::Replaces(task, changes_.back().index)) changes_.pop_back();
  return Add(task.entries);
}

bool LoggedMembers::Add(const std::vector<Entry>& entries) {
  const size_t before = changes_.size();
  for (const Entry& entry : entries) {
    const absl::StatusOr<Envelope> command = EnvelopeOf(entry);
    if (!command.ok()) continue;
    if (command->kind != Envelope::Kind::kUser && command->kind != Envelope::Kind::kRemove) {
      changes_.push_back(entry);
    }
  }
  return changes_.size() > before;
}

void LoggedMembers::OnApplied(LogIndex index) {
  while (!changes_.empty() && changes_.front().index <= index) changes_.pop_front();
}

MemberTable LoggedMembers::Extend(MemberTable applied) const {
  for (const Entry& entry : changes_) {
    const Envelope command = *EnvelopeOf(entry);
    if (!applied.removed.contains(command.subject)) applied.Apply(command);
  }
  return applied;
}

}  // namespace conclave::raft::library
