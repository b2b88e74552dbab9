// The cluster's members according to this member's store and unapplied log entries. It also
// publishes this member's name and client URLs. Owned by Node, and used on the main event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/executor.h"
#include "kvstore/store.h"
#include "raft/core/core.h"
#include "server/stages/command_proposer.h"
#include "server/stages/node_observer.h"
#include "server/stages/unapplied_members.h"

namespace conclave::server {

// Returns true if `member` was removed and Raft no longer needs it. A joint configuration needs the
// vote of a removed member until its end is committed (thesis 4.3).
bool HasLeft(const kv::Store& store, raft::NodeId member);

class MemberList {
 public:
  struct Parts {
    raft::NodeId member;
    bool managed;  // NodeOptions::managed
    std::string name;
    std::vector<std::string> client_urls;
    Executor* executor;
    const kv::Store* store;
    CommandProposer* proposer;
    const raft::RoleChange* role;  // the node's current role
    const NodeObservers* observers;
    std::function<bool()> quarantined;
  };

  MemberList(Parts parts, const raft::RecoveredState& recovered);
  ~MemberList() { *alive_ = false; }
  MemberList(const MemberList&) = delete;
  MemberList& operator=(const MemberList&) = delete;

  // Returns the store's members, sorted by ID, followed by those that unapplied entries add.
  std::vector<etcdserverpb::Member> Known() const;
  // Returns true if the store's member list matches Raft's configuration: all membership changes in
  // the log are applied, and so is an entry of the current term.
  bool IsSettled() const { return unapplied_.empty() && applied_term_ == parts_.role->term; }
  // Returns true if the member list marks this member as a learner. A member that was added as a
  // voter is not one, even before Raft gives it a vote (server/membership/leader/member_keeper.h).
  bool IsLearner() const { return is_learner_; }
  // Returns true if this member is a read replica. The member list shows it as a learner.
  bool IsReplica() const { return parts_.store->roster().replicas.contains(parts_.member.value()); }
  // Returns true until a cluster that --join created has had all its voters. It serves no clients
  // before, because the loss of one disk could then lead to a second cluster.
  bool IsForming() const;
  // Proposes a membership command together with its configuration change, which is empty for a URL
  // update. The caller must have passed Store::CheckMemberChange while IsSettled() was true.
  // ErrNotLeader means that the change was certainly not made.
  void Change(kv::CommandKind kind, std::string_view request,
              std::vector<raft::MemberChange> changes, CommandProposer::Done done);

  // ---- For Node. ----

  // Track the entries that are appended, committed and applied.
  void OnAppend(const raft::AppendTask& task);
  void OnCommitted(const std::vector<raft::Entry>& entries);
  void OnApplied(raft::LogIndex index, raft::Term term);
  // Calls Refresh if a committed entry may have changed the list. `more_to_apply` keeps the change
  // pending, because that entry may not be applied yet. Returns true once a change is complete.
  bool RefreshIfChanged(bool more_to_apply);
  // Reads the list from the store again, and notifies the observers.
  void Refresh();
  // Replicates this member's name and client URLs, unless that is done or there is no leader.
  // Retries after a failure.
  void Publish();

 private:
  bool IsPublished() const;
  void OnPublishResult(const absl::Status& status);

  const Parts parts_;
  UnappliedMembers unapplied_;
  raft::Term applied_term_;
  bool is_learner_ = false;
  bool change_pending_ = false;
  bool removal_reported_ = false;
  bool publishing_ = false;
  bool published_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
