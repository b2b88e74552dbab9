// The size of the entries that are in this member's log but not applied yet. Follows every write to
// the log. Owned by Replica; main event loop.
#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "raft/core/core.h"

namespace conclave::server {

// Returns true if `task` removes the entry that the log has at `index`.
bool Replaces(const raft::AppendTask& task, raft::LogIndex index);

class Backlog {
 public:
  // Starts with the entries that a member has in its log after `recovered.applied`.
  explicit Backlog(const raft::RecoveredState& recovered);

  // Adds the task's entries, after removing those that it replaces.
  void OnAppend(const raft::AppendTask& task);
  // Removes the entries up to `index`.
  void OnApplied(raft::LogIndex index);

  // Returns the size of the entries, counted as raft::EntryBytes does.
  size_t bytes() const { return bytes_; }

 private:
  struct Item {
    raft::LogIndex index;
    size_t bytes = 0;
  };

  void Add(const std::vector<raft::Entry>& entries);

  raft::LogIndex applied_;
  std::deque<Item> items_;
  size_t bytes_ = 0;
};

}  // namespace conclave::server
