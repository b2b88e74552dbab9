#include "raft/replica/backlog.h"

namespace conclave::server {

bool Replaces(const raft::AppendTask& task, raft::LogIndex index) {
  return task.reset || (!task.entries.empty() && index >= task.entries.front().index);
}

Backlog::Backlog(const raft::RecoveredState& recovered) : applied_(recovered.applied) {
  Add(recovered.entries);
}

void Backlog::OnAppend(const raft::AppendTask& task) {
  for (; !items_.empty() && Replaces(task, items_.back().index); items_.pop_back()) {
    bytes_ -= items_.back().bytes;
  }
  Add(task.entries);
}

void Backlog::OnApplied(raft::LogIndex index) {
  applied_ = index;
  for (; !items_.empty() && items_.front().index <= index; items_.pop_front()) {
    bytes_ -= items_.front().bytes;
  }
}

void Backlog::Add(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.index <= applied_) continue;
    const Item item{entry.index, raft::EntryBytes(entry)};
    bytes_ += item.bytes;
    items_.push_back(item);
  }
}

}  // namespace conclave::server
