// How each member of the cluster is. Every one answers for itself; the others are asked over the
// connections between members. On the raft lane.
#pragma once

#include "absl/functional/any_invocable.h"
#include "kvstore/proto/member_status.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "raft/transport/peer_calls.h"
#include "server/stages/node.h"

namespace conclave::server {

struct ApiOptions;

class MemberStatuses {
 public:
  // Registers as the handler of the question from `peers`. Nothing is owned.
  MemberStatuses(const ApiOptions* options, Node* node, PeerCalls* peers);
  ~MemberStatuses();
  MemberStatuses(const MemberStatuses&) = delete;
  MemberStatuses& operator=(const MemberStatuses&) = delete;

  // This member's, as Maintenance/Status answers.
  etcdserverpb::StatusResponse Own() const;

  // Everybody's; `done` runs within a second or so, now if it is alone.
  using Done = absl::AnyInvocable<void(const conclavepb::MembersStatusResponse&)>;
  void AskAll(Done done) const;

 private:
  const ApiOptions* const options_;
  Node* const node_;
  PeerCalls* const peers_;
};

}  // namespace conclave::server
