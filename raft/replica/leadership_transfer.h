// Transfers leadership to another member and waits for the outcome. Owned by Replica. All calls and
// callbacks run on the main event loop.
#pragma once

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/replica/raft_stage.h"
#include "raft/transport/error_values.h"

namespace conclave::server {

class LeadershipTransfer {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  struct Parts {
    raft::NodeId member;
    Duration request_timeout;
    Duration election_timeout;
    Executor* executor;
    const raft::Core* core;
    const raft::RoleChange* role;  // the replica's current role
    RaftStage* raft_stage;
    const raft::ErrorValues* errors;
  };

  explicit LeadershipTransfer(const Parts& parts) : parts_(parts) {}
  ~LeadershipTransfer() { *alive_ = false; }
  LeadershipTransfer(const LeadershipTransfer&) = delete;
  LeadershipTransfer& operator=(const LeadershipTransfer&) = delete;

  // Transfers leadership to `target`, and calls `done` when this member sees a new leader. Fails
  // with not_leader, bad_transferee, or transfer_timeout if `target` did not win.
  void MoveTo(raft::NodeId target, Done done);
  // Transfers leadership to the best voter, if this member leads a cluster with other voters. Calls
  // `done` when there is a new leader, or after one election timeout.
  void StepAside(Task done);

 private:
  bool leading() const { return parts_.role->role == raft::RoleName::kLeader; }
  void Start(raft::NodeId target, Duration timeout, Done done);
  void Poll(Instant deadline, raft::NodeId target, raft::Term term, Done done);

  const Parts parts_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
