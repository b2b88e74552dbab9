// Proposes the store's commands through the replica's Proposer, and hands each result to the caller
// that waits for it. Owned by Node; main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "kvstore/command.h"
#include "kvstore/store.h"
#include "raft/replica/proposer.h"

namespace conclave::server {

// Returns true for a small command that changes no key directly, such as a lease grant or a
// compaction. Flow control lets these overtake writes that wait.
bool IsControlCommand(kv::CommandKind kind, std::string_view request);

class CommandProposer {
 public:
  using Done = absl::AnyInvocable<void(kv::ApplyResult)>;

  // `proposer` is not owned. Without `auth_enabled`, authentication counts as disabled.
  explicit CommandProposer(Proposer* proposer, std::function<bool()> auth_enabled = nullptr);
  CommandProposer(const CommandProposer&) = delete;
  CommandProposer& operator=(const CommandProposer&) = delete;

  // Calls `done` once, with the result of applying the command or with the proposer's error.
  // `identity` and `principal` are replicated with the command.
  void Propose(kv::CommandKind kind, std::string_view request, Done done,
               const kv::RequestIdentity& identity = {}, const kv::Principal& principal = {});
  // Proposes a decision of the leader of `term`, such as a lease expiry, which needs no permission.
  // Fails with ErrNotLeader instead of being forwarded or retried.
  void ProposeAsLeader(kv::CommandKind kind, std::string_view request, raft::Term term, Done done);
  // Like ProposeAsLeader, together with a configuration change. Waits until the timeout while
  // another change is in progress, and fails if `precondition` no longer holds then.
  void ProposeChange(kv::CommandKind kind, std::string_view request,
                     std::vector<raft::MemberChange> changes, raft::Term term,
                     std::function<bool()> precondition, Done done);

  // Returns true if a caller on this member waits for the command's result.
  bool Waits(const kv::CommandHeader& header) const;
  // Hands the result to the caller that waits for it, if any.
  void Complete(const kv::CommandHeader& header, kv::ApplyResult&& result);

 private:
  void Add(kv::CommandKind kind, std::string_view request, const kv::RequestIdentity& identity,
           const kv::Principal& principal, Proposer::Command command, Done done);

  Proposer* const proposer_;
  const std::function<bool()> auth_enabled_;
  absl::flat_hash_map<uint64_t, Done> waiting_;  // by request ID
};

}  // namespace conclave::server
