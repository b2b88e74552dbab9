// The changes to the member table that are in this member's log, but not applied yet. An election
// may need a member that only these entries name. Main event loop.
#pragma once

#include <deque>
#include <vector>

#include "raft/core/core.h"
#include "raft/library/member_table.h"

namespace conclave::raft::library {

class LoggedMembers {
 public:
  // Adds the task's entries, after removing those that it replaces. Returns true if that added a
  // change.
  bool OnAppend(const AppendTask& task);
  // Adds entries that follow the earlier ones. Returns true if one of them is a change.
  bool Add(const std::vector<Entry>& entries);
  // Forgets the entries up to `index`.
  void OnApplied(LogIndex index);

  // Returns `applied` with the logged changes. RemoveMember counts only once it is applied.
  MemberTable Extend(MemberTable applied) const;

 private:
  std::deque<Entry> changes_;
};

}  // namespace conclave::raft::library
