// Bounds a member's backlog (backlog.h) when its engine is slower than the log grows, without
// blocking the main event loop (flow-control.md). A leader defers the writes that followers
// forward, and a follower defers the entries that its leader sends. Raft allows any message to be
// delayed, and each sender has a window, so it then waits. Owned by Replica; main event loop.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <vector>

#include "raft/core/core.h"
#include "raft/replica/backlog.h"
#include "raft/replica/state_machine.h"
#include "raft/transport/transport.h"

namespace conclave::server {

struct FlowControlOptions {
  // The writes that one member has proposed and not applied (ProposerOptions::window_bytes). A
  // leader defers forwarded writes at a backlog of two windows, and its own at three.
  size_t window_bytes = 8 << 20;
  // The backlog at which a follower defers entries.
  size_t follower_bytes_max = 64 << 20;
  // The backlog beyond which control entries are not exempt: clients get "too many requests".
  size_t backlog_bytes_max = 128 << 20;
  // Of deferred messages. Beyond it, writes are rejected with "too many requests", and entries are
  // dropped, which makes the leader send them again.
  size_t deferred_bytes_max = 64 << 20;
  // A leader that defers writes and applies nothing for this long looks for a successor.
  Duration leader_stall_max = Seconds(10);
};

class FlowControl {
 public:
  // Nothing is owned. `rebuilding` returns true while the member holds entries to replace its
  // state: it then needs the log to grow, and its owner bounds the backlog.
  FlowControl(const FlowControlOptions& options, const raft::Core* core, const Backlog* backlog,
              raft::Transport* transport, const StateMachine* machine,
              std::function<bool()> rebuilding);

  // Returns true if this member may propose more writes of its own clients.
  bool AdmitsOwnWrites() const;
  // Returns true if this member must reject every command of its clients.
  bool IsOverloaded() const { return backlog_->bytes() > options_.backlog_bytes_max; }

  // While the log is full, a leader rejects forwarded writes, and a follower defers entries.
  void SetLogFull(bool full) { log_full_ = full; }

  // Returns true, once per leader_stall_max, while this leader's engine stalls the whole cluster.
  // Must be called in every drain.
  bool HasStalledTheCluster(Instant now);

  // Removes this member's leader priority from `messages` while it would stall as a leader.
  void WithholdPriority(std::vector<raft::Message>& messages) const;

  // Keeps the part of `message` that has to wait. Returns false if nothing of it is left to step.
  bool Admit(raft::Message& message);
  // Returns true if TakeDeferred would return or discard a message.
  bool HasDue() const { return !deferred_.empty() && (IsStale(deferred_.front()) || Room() > 0); }
  // Returns the deferred messages that are to be stepped now, oldest first.
  std::vector<raft::Message> TakeDeferred();
  // Drops the entries that `peer` sent. Stepping them later would postpone an election.
  void OnUnreachable(raft::NodeId peer);

 private:
  struct Deferred {
    raft::Message message;
    size_t bytes = 0;
  };

  // Returns the bytes by which messages may still grow the backlog.
  size_t Room() const;
  // Returns true if the term or this member's role has changed since the message was deferred.
  bool IsStale(const Deferred& deferred) const;
  bool RepeatsDeferredEntries(const raft::AppendRequest& request) const;
  void DeferEntries(raft::Message message);
  void DeferWrites(raft::Message& message);

  const FlowControlOptions options_;
  const raft::Core* const core_;
  const Backlog* const backlog_;
  raft::Transport* const transport_;
  const StateMachine* const machine_;
  const std::function<bool()> rebuilding_;
  std::deque<Deferred> deferred_;
  size_t deferred_bytes_ = 0;
  bool log_full_ = false;
  raft::LogIndex applied_;  // as of the last HasStalledTheCluster
  Instant stalled_since_;
};

}  // namespace conclave::server
