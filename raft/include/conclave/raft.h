// Replicates a state machine of your own across several processes with Raft. The library provides
// the log, snapshots, the network and the threads. Link conclave::raft, and see
// docs/guides/embedding-raft.md.
//
//   const conclave::raft::Options options{
//       .id = 1, .members = {{1, "a:7000"}, {2, "b:7000"}, {3, "c:7000"}}, .directory = "data",
//       .create_if_missing = false};
//   if (setting_up_the_cluster) return conclave::raft::Node::Create(options);
//   Counter counter;  // a conclave::raft::StateMachine
//   auto node = conclave::raft::Node::Start(options, &counter);
//   absl::StatusOr<std::string> result = (*node)->Submit("5");
//
// Threads: any thread may call any function of Node. A node calls your code on its apply thread,
// one call at a time, so a state machine needs no lock. Only the view of SaveInBackground runs on
// another thread, and only queries and saves may throw. While your code runs on the apply thread,
// this member keeps voting and replicating, but its commands, queries and callbacks wait, even
// beyond their time limit. Callbacks may run before Node::Start has returned. The node's threads
// block all signals except those of crashes and profilers, and a process that you start there
// inherits that.
//
// A node exits the process with status 1 and a message on standard error if it cannot continue
// safely, such as when it cannot write its log, install a snapshot or read a committed entry.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <istream>
#include <map>
#include <memory>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#pragma GCC visibility push(default)
namespace conclave::raft {

// The state that every member keeps a copy of.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Applies a committed command, and returns the result for Node::Submit. Every member applies the
  // same commands in the same order, and again after a restart, so the outcome must depend only on
  // the state and the arguments. Report an invalid command in the result. `index` is the command's
  // position in the log, which rises with gaps. After Node::Recover it jumps by about 2^50, so no
  // loop or timer may follow its value.
  virtual std::string Apply(uint64_t index, std::string_view command) = 0;

  // Writes the whole state. The node adds a checksum, stores the snapshot and sends it to members
  // that are too far behind. After an error or an exception, or if `out` has failed, the node keeps
  // its log. Neither this stream nor that of Restore can seek. `out` fails if the disk is full, or
  // if the node stops.
  virtual absl::Status Save(std::ostream& out) const = 0;

  // Replaces the whole state with one that Save wrote, on this member or another. An error fails
  // Node::Start, and exits the process later on.
  virtual absl::Status Restore(std::istream& in) = 0;

  // Optionally returns a view of the present state: a function that writes what Save would write
  // now. The node then calls it instead of Save, and destroys it, on another thread while commands
  // continue. So it must own its data, or share only data that Apply and Restore do not change.
  // At most one view exists at a time.
  virtual std::function<absl::Status(std::ostream& out)> SaveInBackground() const {
    return nullptr;
  }
};

struct Options {
  class Security;
  static constexpr uint64_t kUnsetPercent = UINT64_MAX;

  // This member's ID: not 0, and never reused after a member has lost its data or was removed.
  uint64_t id = 0;
  // The "host:port" of each member, including this one. The members of a new cluster must all have
  // the same list. Afterwards the cluster stores its members, and this list overrides addresses.
  std::map<uint64_t, std::string> members = {};
  // Holds the log and the snapshot. It is created if it is missing.
  std::string directory = {};
  // The "host:port" to listen on, if that differs from this member's address in `members`.
  std::string listen = {};
  // Set this for a member that Node::AddMember has added, so that it never creates a new cluster.
  // `members` then needs this member and at least one that runs. Only the first start reads it.
  bool join = false;

  // A follower starts an election after one to two times this long without a leader. At least 50
  // ms.
  std::chrono::milliseconds election_timeout{1000};
  // The time limit of each request, and of joining.
  std::chrono::milliseconds request_timeout{7000};
  // The node saves a snapshot and compacts its log after this many entries, or after this many
  // bytes of them. 0 leaves an option unset, which means 10,000 entries or 64 MiB. If you set
  // neither these nor snapshot_log_percent, the node also waits until the log is as large as the
  // last snapshot, up to 1 GiB, or has one entry for each 256 bytes of that. Members with higher
  // IDs save up to a third earlier, so that they do not all save at once. The node keeps the log in
  // memory too.
  uint64_t snapshot_every = 0;
  uint64_t snapshot_every_bytes = 0;

  // Receives the new leader's ID, or 0 while there is none, and the term. A former leader learns of
  // its successor late, so do not use this for mutual exclusion.
  std::function<void(uint64_t leader, uint64_t term)> on_leader_change = nullptr;
  // Receives lines about connections, elections and snapshots. They show IDs in hexadecimal.
  std::function<void(std::string_view line)> log = nullptr;

  // Set this to false, and call Node::Create once. If it is true, Start calls Create for an empty
  // directory, so members that have lost their data can found a second cluster while the others are
  // unreachable. They stop serving for good when a member with their earlier data connects.
  bool create_if_missing = true;
  // Postpones a snapshot until the log since the last one has also reached this percentage of that
  // snapshot's size, however large that is. At most 10,000. If unset, see snapshot_every.
  uint64_t snapshot_log_percent = kUnsetPercent;
  // Runs when this member leads `term`, and has applied all commands of earlier leaders.
  // on_leader_change reports the end of its leadership, but late, so use Node::SubmitInTerm.
  std::function<void(uint64_t term)> on_leader_ready = nullptr;
  // Encrypts and authenticates all connections. <conclave/raft_tls.h> provides the value.
  std::shared_ptr<const Security> security = nullptr;
};

// One member's view of the cluster, which may be outdated.
struct NodeStatus {
  struct Member {
    uint64_t id = 0;
    std::string address;
    bool voter = false;  // false for a learner, and until a new member has caught up
  };

  uint64_t leader = 0;  // 0 if none is known
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  uint64_t snapshot_index = 0;
  uint64_t snapshots_installed = 0;  // received and restored since the start
  bool removed = false;              // this member was removed from the cluster
  std::vector<Member> members;       // sorted by ID
};

// One member of a cluster. Requests work on any member, because followers forward them, and wait
// for a leader. They can fail with these errors:
//   Unavailable         no leader accepted the command in time; it had no effect
//   ResourceExhausted   too many requests are pending; it had no effect
//   FailedPrecondition  this member was removed or has lost its data, or the apply thread made a
//                       call that blocks
//   DeadlineExceeded    no result arrived in time; it may still take effect
//   Cancelled           the node was stopped; it may still take effect
class Node {
 public:
  static constexpr size_t kCommandBytesMax = 8 << 20;

  // How far a member has replicated the log.
  struct Progress {
    uint64_t id = 0;
    bool learner = false;    // it stays without a vote until PromoteLearner
    bool connected = false;  // this member can send to it, or is that member
    // The last entry on its disk. A member knows its own, and the leader all. Otherwise 0.
    uint64_t match_index = 0;
    uint64_t match_term = 0;      // of that entry, or 0 if it is compacted
    bool needs_snapshot = false;  // the leader's log no longer has the entries that it lacks
  };

  // Writes the directory of one founder of a new cluster. Call it once for each of `members`, as a
  // step of the installation. It listens for 2 s, in case a running cluster dials this member.
  // Returns AlreadyExists if the directory has data, and otherwise the errors of Start.
  static absl::Status Create(Options options);

  // Makes this stopped member the only one of its cluster, after the majority is lost for good. It
  // keeps all commands in its log, and those that only other members had are lost. The directory
  // may also hold just a copy of any member's file `snapshot`. Returns the last index that it kept,
  // NotFound if there is no data, and FailedPrecondition while another member may be running. Terms
  // and indexes then jump past all earlier ones, to the clock's seconds and microseconds. For
  // this the next Start saves a snapshot, and returns the error if that fails.
  static absl::StatusOr<uint64_t> Recover(Options options);

  // Restores the latest snapshot into `machine`, which must be in its initial state and outlive the
  // node, and starts the member. Does not wait for a leader. Errors:
  //   InvalidArgument     an option is invalid
  //   FailedPrecondition  the directory is in use or belongs to another member; or it is empty, and
  //                       this member may neither found a cluster nor join one
  //   Unavailable         the address cannot be listened on, or no member answered a join
  //   DataLoss            the directory is corrupt or incomplete, belongs to a second cluster, or
  //                       has commands that a rolled-back majority has lost
  static absl::StatusOr<std::unique_ptr<Node>> Start(Options options, StateMachine* machine);

  // Calls Stop.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Replicates the command, and blocks until it is durable on a majority and applied here. Returns
  // the result of Apply. One call applies a command at most once, even across leader changes.
  // Returns InvalidArgument for a command of more than kCommandBytesMax bytes.
  absl::StatusOr<std::string> Submit(std::string_view command);
  // Like Submit, but does not block. If it returns OK, it calls `done` once, on the apply thread,
  // with the result or one of the errors above. Otherwise the command had no effect. At most 65,536
  // commands or 256 MiB may be pending, and those may be applied in any order.
  absl::Status Submit(std::string_view command,
                      std::function<void(absl::StatusOr<std::string>)> done);

  // Like Submit, for work that only the leader does. Pass the term of on_leader_ready. The command
  // is applied before on_leader_ready runs for any later term, or never. The result is
  // FailedPrecondition if this member does not lead `term`, and the command then had no effect.
  absl::StatusOr<std::string> SubmitInTerm(uint64_t term, std::string_view command);
  absl::Status SubmitInTerm(uint64_t term, std::string_view command,
                            std::function<void(absl::StatusOr<std::string>)> done);

  // Runs `query` on the apply thread once the state contains every command that was acknowledged
  // before this call, on any member. Blocks until it has run. After an error it does not run.
  // Rethrows an exception of `query`.
  absl::Status Read(const std::function<void()>& query);
  // Like Read, but on the present state, which may be outdated. It needs no leader. After a
  // restart it waits until this member has the state that it had before. Returns
  // FailedPrecondition once a rolled-back majority has contradicted this member's commands.
  absl::Status ReadStale(const std::function<void()>& query);

  // Saves the state that ReadStale would see to the file `snapshot` in the directory, and compacts
  // the log. Blocks without a time limit. Returns the index, or the error of Save or of the disk.
  absl::StatusOr<uint64_t> Snapshot();

  // Adds a member, which you then start with Options::join. It becomes a voter when it has caught
  // up. Returns AlreadyExists if the ID is or was in use, or another member has the address.
  absl::Status AddMember(uint64_t id, const std::string& address);
  // Like AddMember, for a member that serves requests but does not vote. Returns
  // FailedPrecondition unless each member has connected with a release after 0.4.0.
  absl::Status AddLearner(uint64_t id, const std::string& address);
  // Lets a learner become a voter when it has caught up. Returns NotFound if `id` is no learner.
  absl::Status PromoteLearner(uint64_t id);
  // Removes another member for good. Returns NotFound if there is no such member, InvalidArgument
  // for this member's own ID, and FailedPrecondition if the remaining members would have no
  // majority.
  absl::Status RemoveMember(uint64_t id);
  // Makes the voter `id` the leader. Returns FailedPrecondition if it is no voter, or if this
  // member does not lead.
  absl::Status TransferLeadership(uint64_t id);

  // Returns this member's view, which is empty after Stop. The apply thread may call it too.
  NodeStatus status() const;
  // Like status, for the progress of each member, sorted by ID.
  std::vector<Progress> progress() const;

  // Hands over leadership, which takes at most one election timeout, cancels pending requests and
  // releases the directory. None of your code is called afterwards. Not on the apply thread.
  void Stop();

 private:
  class Impl;
  explicit Node(std::unique_ptr<Impl> impl);

  const std::unique_ptr<Impl> impl_;
};

}  // namespace conclave::raft
#pragma GCC visibility pop
