// The events that a node reports to the rest of the server. Observers are called on the main event
// loop, and ignore every event by default.
#pragma once

#include <string_view>
#include <vector>

#include "raft/core/core.h"
#include "server/stages/integrity_stage.h"
#include "server/stages/space_watch.h"

namespace conclave::server {

class NodeObserver {
 public:
  virtual ~NodeObserver() = default;
  virtual void OnRoleChange(const raft::RoleChange& /*change*/) {}
  // Reports that this member's name and client URLs are in the replicated member list.
  virtual void OnPublished() {}
  // Reports that Node::may_serve has become true.
  virtual void OnMayServe() {}
  // Reports that MemberList::Known may have changed, which includes a truncated membership change.
  virtual void OnMembersChanged() {}
  // Reports, once, that HasLeft has become true for this member.
  virtual void OnRemoved() {}
  // Reports that the leader's snapshot lacks a write that this member has applied.
  virtual void OnContradicted() {}
  // Reports that this member has run low on disk space or quota, or has recovered.
  virtual void OnSpaceNews(SpaceNews /*event*/) {}
  // Reports that Node::sheds_clients has changed.
  virtual void OnSheddingChanged() {}
  // Reports that the state of `member` has diverged, or is healthy again.
  virtual void OnIntegrityNews(IntegrityNews /*event*/, raft::NodeId /*member*/) {}
  // Reports the progress of a snapshot transfer as a line for the log.
  virtual void OnSnapshotNews(std::string_view /*line*/) {}
  // Reports that a corrupt file was found or repaired, as a line for the log.
  virtual void OnCorruption(std::string_view /*line*/) {}
  // Reports a stalled disk or a bad link, as a line for the log.
  virtual void OnWarning(std::string_view /*line*/) {}
  // Report durations, for the metrics.
  virtual void OnSnapshotSent(Duration /*elapsed*/) {}
  virtual void OnStoreCommit(Duration /*elapsed*/) {}
};

class NodeObservers {
 public:
  void Add(NodeObserver* observer) { observers_.push_back(observer); }
  bool empty() const { return observers_.empty(); }

  // Calls `event` on each observer, in the order in which they were added.
  template <typename Event, typename... Arguments>
  void Notify(Event event, const Arguments&... arguments) const {
    for (NodeObserver* observer : observers_) (observer->*event)(arguments...);
  }

 private:
  std::vector<NodeObserver*> observers_;
};

}  // namespace conclave::server
