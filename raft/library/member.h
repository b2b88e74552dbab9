// A member of a user's cluster: a Replica on the TCP network, with the UserMachine as its state
// machine. It also keeps the network's peers up to date, and promotes new members. Main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "conclave/raft.h"
#include "raft/library/envelope.h"
#include "raft/library/logged_members.h"
#include "raft/library/reply.h"
#include "raft/library/storage.h"
#include "raft/library/user_machine.h"
#include "raft/replica/replica.h"
#include "raft/transport/tcp/peer_network.h"

namespace conclave::raft::library {

class Member : private server::ReplicaOwner, private UserMachine::Observer {
 public:
  using Result = absl::StatusOr<std::string>;

  // Nothing is owned. `options` must outlive the tasks of the apply executor.
  Member(const Options* options, const Threads& threads, UserMachine* machine);
  ~Member() override;

  // Listens, and starts the replica on `storage`. Returns Unavailable if it cannot listen.
  absl::Status Start(server::EventLoop* loop, Storage& storage, uint64_t seed);

  // These implement the functions of Node.
  void Submit(std::string_view command, Reply<Result> reply);
  // Replies when the apply executor has been given every entry that a linearizable read needs.
  void AwaitRead(server::ReadGate::Done reply);
  void Add(NodeId id, const std::string& address, Reply<Result> reply);
  void Remove(NodeId id, Reply<Result> reply);
  server::LeadershipTransfer& transfer() { return replica_->transfer(); }
  NodeStatus status() const;

 private:
  void OnAppend(const AppendTask& task) override;
  void OnRoleChange(const RoleChange& change) override;
  void OnSnapshotProgress(std::string_view line) override { Log(line); }
  void OnResult(uint64_t request_id, std::string result) override;
  void OnTableChanged() override;
  void OnApplied(const Entry& last, size_t bytes) override;
  void OnSnapshotFailed(const absl::Status& why) override;

  void Propose(Envelope envelope, server::Proposer::Command command, Reply<Result> reply);
  // Proposes a command of this member's own, unless another one is pending.
  void ProposeOwn(const Envelope& envelope, server::Proposer::Command command);
  void Tick();
  void PromoteLearner();
  void OnRemoved();
  // Returns why the sender of `hello` may not connect, or an empty string.
  std::string ReasonToReject(const server::Hello& hello) const;
  // Returns true if a majority of the voters other than `id` is connected to this member.
  bool HasQuorumWithout(NodeId id) const;
  Addresses KnownAddresses() const;
  void Log(std::string_view line) const;

  const Options* const options_;
  const NodeId id_;
  const Threads threads_;
  UserMachine* const machine_;
  std::string data_id_;  // encoded
  LoggedMembers logged_;
  NodeId leader_;
  bool removed_ = false;
  bool own_command_pending_ = false;
  LogIndex commit_at_last_tick_;
  TimerId tick_timer_ = 0;
  std::map<uint64_t, Reply<Result>> waiting_;  // by request ID
  std::unique_ptr<server::PeerNetwork> network_;
  std::unique_ptr<server::Replica> replica_;
};

}  // namespace conclave::raft::library
