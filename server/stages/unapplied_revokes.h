// The leases that entries in this member's log revoke, while those entries are not applied yet.
// Follows every write to the log. Owned by Node; main event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "raft/core/core.h"

namespace conclave::server {

class UnappliedRevokes {
 public:
  // Starts with the entries that a member has in its log after `recovered.applied`.
  explicit UnappliedRevokes(const raft::RecoveredState& recovered);

  // Adds the task's entries, after removing those that it replaces.
  void OnAppend(const raft::AppendTask& task);
  // Removes the entries up to `index`.
  void OnApplied(raft::LogIndex index);

  // Returns true if one of the entries revokes the lease.
  bool Revokes(int64_t lease) const { return leases_.contains(lease); }

 private:
  struct Revoke {
    raft::LogIndex index;
    int64_t lease = 0;
  };

  void Add(const std::vector<raft::Entry>& entries);

  raft::LogIndex applied_;
  std::deque<Revoke> revokes_;
  std::multiset<int64_t> leases_;
};

}  // namespace conclave::server
