// What the other members understand. A member of an earlier release ends when it applies a command
// that it does not know, so nobody writes one to the log before every member has said that it
// would understand it (docs/internals/storage.md). On the raft lane.
#pragma once

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "raft/transport/peer_calls.h"
#include "server/stages/node.h"

namespace conclave::server {

class PeerFeatures {
 public:
  // Registers as the handler of the question from `peers`. Nothing is owned.
  PeerFeatures(Node* node, PeerCalls* peers);
  ~PeerFeatures();
  PeerFeatures(const PeerFeatures&) = delete;
  PeerFeatures& operator=(const PeerFeatures&) = delete;

  // `done` with OK if every member knows users and permissions. ErrNotCapable if one does not;
  // Unavailable, and its name, if one cannot be asked. Once the store has had users nobody needs to
  // be asked any more.
  using Done = absl::AnyInvocable<void(const absl::Status&)>;
  void WhenAllKnowUsers(Done done);
  // Calls `done` with OK if every member supports kv::CommandKind::kRoster.
  void WhenAllKnowRoster(Done done);
  // Calls `done` with OK if every member and read replica supports kv::CommandKind::kTree. An error
  // names a member that does not, or that is unreachable.
  void WhenAllKnowTree(Done done);
  // Does the same for kv::CommandKind::kRaiseRevision.
  void WhenAllKnowRaise(Done done);

  // Replicates kv::AuthStore::Upgrade if every member supports it, then calls `done` whatever the
  // outcome. The leader also tries this once a second while authentication is enabled.
  void TryAuthUpgrade(absl::AnyInvocable<void()> done);

 private:
  void ScheduleAuthUpgrade();

  Node* const node_;
  PeerCalls* const peers_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
