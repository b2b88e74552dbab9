// A member of a user's cluster: a Replica with the UserMachine as its state machine. It also keeps
// the network's peers up to date, and promotes new members. Main event loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "absl/status/statusor.h"
#include "conclave/raft.h"
#include "raft/library/envelope.h"
#include "raft/library/host.h"
#include "raft/library/logged_members.h"
#include "raft/library/reply.h"
#include "raft/library/snapshot_saver.h"
#include "raft/library/storage.h"
#include "raft/library/user_machine.h"
#include "raft/replica/promotion.h"
#include "raft/replica/replica.h"
#include "raft/replica/rollback_guard.h"

namespace conclave::raft::library {

class Member : private server::ReplicaOwner, private UserMachine::Observer {
 public:
  using Result = absl::StatusOr<std::string>;

  // `storage` is open, and `user` has the state of its snapshot. Nothing is owned.
  Member(const Host& host, Storage* storage, StateMachine* user);

  // Listens, and starts the replica. Returns Unavailable if it cannot listen.
  absl::Status Start();
  // Cancels requests and queued work, once the main event loop has stopped. The member must outlive
  // the tasks that the other executors still have.
  void Stop();

  // These implement the functions of Node.
  void Submit(std::string_view command, std::optional<Term> term, Reply<Result> reply);
  // Runs `query` and then the reply on the apply executor.
  void Read(bool linearizable, Task query, Reply<absl::Status> reply);
  void Snapshot(Reply<SnapshotSaver::Result> reply);
  void Add(NodeId id, const std::string& address, bool learner, Reply<Result> reply);
  void AllowVote(NodeId id, Reply<Result> reply);
  void Remove(NodeId id, Reply<Result> reply);
  server::LeadershipTransfer& transfer() { return replica_->transfer(); }
  NodeStatus status() const;
  std::vector<Node::Progress> progress() const;

  // For the simulator's checks.
  bool serving() const { return serving_.ok(); }
  const Core& core() const { return replica_->core(); }
  const UserMachine& machine() const { return machine_; }

 private:
  void OnAppend(const AppendTask& task) override;
  void OnRoleChange(const RoleChange& change) override { SetLeader(change.leader); }
  void OnSnapshotProgress(std::string_view line) override { host_.Log(line); }
  void OnWarning(std::string_view line) override { host_.Log(line); }
  bool IsUnfitToLead() const override { return saver_.overrun() != SnapshotSaver::Overrun::kNone; }
  void OnResult(uint64_t request_id, std::string result) override;
  void OnTableChanged() override;
  void OnApplied(const Entry& last, size_t bytes) override;
  void OnRestored(LogIndex index) override;
  void OnSnapshotCorrupt() override;
  void OnSaved(const SnapshotSaver::Result& index);

  // Replies when the member table has every change that was acknowledged before.
  void AwaitRead(server::ReadGate::Done reply);
  void Propose(Envelope envelope, server::Proposer::Command command, Reply<Result> reply);
  // Proposes a command of this member's own, unless another one is pending.
  void ProposeOwn(const Envelope& envelope, server::Proposer::Command command);
  void Tick();
  // Bounds the log of a member whose saves fail.
  void LimitUnsavedLog();
  void PromoteNewMember();
  void SetLeader(NodeId leader);
  void OnRemoved();
  // Rejects all later requests, except stale reads and snapshots.
  void StopServing(const std::string& reason);
  // Stops serving, leaves the cluster, and makes every later start fail.
  void Supersede(const std::string& reason);
  void OnContradicted();
  std::string Claim(NodeId peer);
  // Returns true if this member's cluster was created on purpose, and has worked.
  bool IsIntended(const MemberTable& table) const;
  // Returns true if `id` is in Options::members, but has never been in `table`.
  bool IsOnlyListed(const MemberTable& table, NodeId id) const;
  // Returns why the sender of `hello` may not connect, or an empty string. Leaves the cluster if
  // the hello proves that it is a second one.
  std::string CheckCaller(const server::Hello& hello);
  bool IsConnected(NodeId id) const;
  // Returns true if a majority of the voters other than `id` is connected to this member.
  bool HasQuorumWithout(NodeId id) const;
  // Returns the table with all that this member knows, but has not applied yet.
  MemberTable LoggedTable() const;

  const Host& host_;
  const Options& options_;
  const NodeId id_;
  Storage* const storage_;
  UserMachine machine_;
  SnapshotSaver saver_;
  server::PromotionRule promotion_;
  LoggedMembers logged_;
  NodeId leader_;
  Term ready_term_;         // as of the last on_leader_ready
  absl::Status serving_;    // or the error of each request
  Instant next_hand_over_;  // the earliest attempt
  bool log_full_ = false;
  bool removed_ = false;
  bool superseded_ = false;
  bool contradicted_ = false;
  bool own_command_pending_ = false;
  uint64_t snapshots_restored_ = 0;
  std::set<NodeId> upgraded_;  // the peers that last connected with a release after 0.4.0
  std::map<uint64_t, Reply<Result>> waiting_;  // by request ID
  std::unique_ptr<server::RollbackGuard> guard_;
  std::unique_ptr<server::Replica> replica_;
};

}  // namespace conclave::raft::library
