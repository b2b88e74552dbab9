// Protects a member from disks that were rolled back to an older copy, which Raft does not expect.
// It sits between the core and the network (docs/internals/peer-protocol.md, "Rolled-back disks").
//
// If the leader reports acknowledged entries that the log lacks, this member's own disk is old. If
// a peer's commit marks contradict this member's, a majority of the disks was old, and has
// committed other entries since. Such peers exchange no Raft messages, so the side with the quorum
// continues undisturbed. A member of the other side stops, and keeps what may be the only copy of
// its entries. On the main event loop.
//
// The guard starts as kTrusted. A heartbeat that reports lost entries makes it kSuspected. The next
// heartbeat makes it kIsolated if it reports them too, and otherwise kTrusted again. A
// contradicting leader, or Isolate, makes either state kIsolated. That state is final: no Raft
// message passes in either direction, claims name no leader, and no further event is reported.
//
// The Writer of the marks file has its own cycle, with at most one write in progress. It is
// kWriting during a write, kThrottled from then until the next tick, and kIdle after a tick with
// nothing to save. A commit is saved at once in kIdle, and waits for the tick in kThrottled. New
// marks other than the latest, such as those of a new term, do not wait for the tick.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/executor.h"
#include "base/file_system.h"
#include "raft/core/core.h"
#include "raft/replica/commit_marks.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"

namespace conclave::server {

class RollbackGuard : public raft::Transport {
 public:
  // Nothing is owned, and all must outlive the guard.
  struct Parts {
    raft::Transport* network;
    PeerCalls* peers;
    Executor* executor;
    FileSystem* fs;
    std::string folder;  // for the marks
  };
  // After either event, the member is isolated. At most one is reported.
  struct Events {
    // Two heartbeats in a row have reported acknowledged entries that the log lacks. If this is
    // null, the core exits the process (raft/core/lost_entries.h).
    std::function<void()> rolled_back;
    // The cluster's leader contradicts entries that this member has committed.
    std::function<void()> contradicted;
  };

  explicit RollbackGuard(Parts parts) : parts_(std::move(parts)) {}
  ~RollbackGuard() override;
  RollbackGuard(const RollbackGuard&) = delete;
  RollbackGuard& operator=(const RollbackGuard&) = delete;

  // Starts to guard `core`, before any message arrives. Blocks to read the marks.
  void Watch(const raft::Core* core, Events events);
  // Drops all Raft messages from now on.
  void Isolate() { state_ = State::kIsolated; }

  // Returns the part of a hello to `peer` that Admit needs.
  std::string ClaimFor(raft::NodeId peer);
  // Returns why the peer with this claim may not connect, or else an empty string. The claim must
  // be of the same history. It is empty if the peer runs a release up to e0efcbb0.
  std::string Admit(raft::NodeId peer, std::string_view claim);
  // Returns the members whose latest claim contradicted this member's marks.
  std::set<raft::NodeId> ContradictingMembers() const;

  void SetReceiver(Receiver receiver) override;
  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override {
    parts_.network->Refuse(peer, why);
  }

 private:
  enum class State : uint8_t { kTrusted, kSuspected, kIsolated };
  enum class Writer : uint8_t { kIdle, kWriting, kThrottled };

  bool isolated() const { return state_ == State::kIsolated; }
  std::string Claim(raft::NodeId peer, size_t marks_max);
  // Returns true if the core may receive `message`.
  bool Inspect(const raft::Message& message);
  void InspectHeartbeat(raft::Term term, const raft::Heartbeat& heartbeat);
  bool InspectAppend(const raft::AppendRequest& request);
  // Returns true if a log with this last entry lacks an entry that a peer has committed.
  bool LacksPeersCommit(raft::Term last_term, raft::LogIndex last_index) const;
  void Report(const std::function<void()>& event);

  void Observe();
  void Tick();
  void Compare(raft::NodeId peer);
  void Save();

  const Parts parts_;
  const raft::Core* core_ = nullptr;
  Events events_;
  State state_ = State::kTrusted;
  CommitMarks marks_;
  std::map<raft::NodeId, CommitMark> peer_commits_;  // the latest, of the peers that agree
  std::map<raft::NodeId, CommitMark> witnesses_;     // own marks that the others contradict
  std::set<raft::NodeId> compared_;                  // since the marks last grew
  Writer writer_ = Writer::kThrottled;
  raft::LogIndex saved_index_;
  bool has_unsaved_marks_ = false;  // apart from the latest
  bool file_is_complete_ = false;   // this process has written it without an error
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
