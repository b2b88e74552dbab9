// The entries that are in this member's log but not applied yet: their bytes, and the leases that
// they revoke. Follows every write to the log. Owned by Node; main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

#include "raft/core/core.h"

namespace conclave::server {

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
  // Returns true if one of the entries revokes the lease.
  bool Revokes(int64_t lease) const { return revoked_.contains(lease); }

 private:
  struct Item {
    raft::LogIndex index;
    size_t bytes = 0;
    std::optional<int64_t> revokes;
  };

  void Add(const std::vector<raft::Entry>& entries);
  void Subtract(const Item& item);

  raft::LogIndex applied_;
  std::deque<Item> items_;
  size_t bytes_ = 0;
  std::multiset<int64_t> revoked_;
};

}  // namespace conclave::server
