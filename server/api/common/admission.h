// Which calls are let in: what every method asks of its caller, and of the member that it reaches
// (etcd-v3-security.md sections 1 and 3). A request without a policy does not compile. On the raft
// lane.
//
// Who may do what changes, and this member may lag behind the others. So a refusal is judged again
// after a linearizable read, and what is let in is judged again where it matters: a read when it
// reads, a write when it is applied (kvstore/judge_command.cc).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/proto/config_check.pb.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/features.pb.h"
#include "kvstore/proto/flag_evaluation.pb.h"
#include "kvstore/proto/health.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/member_status.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/validate.h"
#include "server/rpc/call.h"
#include "server/stages/node.h"

namespace conclave::server {

struct ApiContext;

// Who may call.
enum class Access : uint8_t {
  kAnybody,       // nobody is asked
  kAnybodyKnown,  // who shows a token that is none is refused
  kUser,          // any user who has signed in
  kKeys,          // a user who may read and write the keys of the request
  kRoot,          // a user with the role root
};

struct Policy {
  Access access = Access::kRoot;
  bool learner = false;  // is served by a learner (etcd-v3-behaviour.md section 9.5)
  // Is served by a member whose state is known to be wrong: what tells people of it, and what helps
  // them to get it out of the way (docs/internals/integrity.md).
  bool fenced = false;
  bool leaderless = false;  // is served without a leader though the client asks for one
  // The request changes keys or leases, so a CORRUPT alarm rejects it.
  bool writes = false;
  // The most bytes that it can add to the store. Unless that is 0, the quota and a NOSPACE alarm
  // can reject it.
  uint64_t space = 0;
};

// ---- KV. ----
inline Policy PolicyOf(const etcdserverpb::RangeRequest& request) {
  return {.access = Access::kKeys, .learner = request.serializable()};
}
inline Policy PolicyOf(const etcdserverpb::PutRequest& request) {
  return {.access = Access::kKeys, .writes = true, .space = kv::SpaceFor(request)};
}
inline Policy PolicyOf(const etcdserverpb::DeleteRangeRequest&) {
  return {.access = Access::kKeys, .writes = true};
}
inline Policy PolicyOf(const etcdserverpb::TxnRequest& request) {
  return {
      .access = Access::kKeys, .writes = !kv::IsReadOnly(request), .space = kv::SpaceFor(request)};
}
inline Policy PolicyOf(const etcdserverpb::CompactionRequest&) { return {.writes = true}; }

// ---- Leases; the keys that hang on one are judged where they are known. ----
inline Policy PolicyOf(const etcdserverpb::LeaseGrantRequest&) {
  return {.access = Access::kUser, .writes = true, .space = kv::kSpaceForLease};
}
inline Policy PolicyOf(const etcdserverpb::LeaseRevokeRequest&) {
  return {.access = Access::kUser, .writes = true};
}
inline Policy PolicyOf(const etcdserverpb::LeaseLeasesRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const etcdserverpb::LeaseTimeToLiveRequest&) {
  return {.access = Access::kUser};
}

// ---- Members. ----
inline Policy PolicyOf(const etcdserverpb::MemberListRequest&) { return {.access = Access::kUser}; }
inline Policy PolicyOf(const etcdserverpb::MemberAddRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::MemberRemoveRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::MemberUpdateRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::MemberPromoteRequest&) { return {}; }

// ---- Maintenance. ----
inline Policy PolicyOf(const etcdserverpb::StatusRequest&) {
  return {.access = Access::kUser, .learner = true, .fenced = true};
}
inline Policy PolicyOf(const conclavepb::MembersStatusRequest&) {
  return {.access = Access::kUser, .learner = true, .fenced = true};
}
inline Policy PolicyOf(const etcdserverpb::AlarmRequest& request) {
  if (request.action() != etcdserverpb::AlarmRequest::GET) return {};
  return {.access = Access::kUser, .fenced = true};
}
inline Policy PolicyOf(const etcdserverpb::DefragmentRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::HashRequest&) { return {.fenced = true}; }
inline Policy PolicyOf(const etcdserverpb::HashKVRequest&) { return {.fenced = true}; }
inline Policy PolicyOf(const etcdserverpb::MoveLeaderRequest&) { return {.fenced = true}; }
inline Policy PolicyOf(const etcdserverpb::DowngradeRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::SnapshotRequest&) { return {.learner = true}; }

// ---- Users and roles. A user may see itself and its roles, which their handlers judge. ----
inline Policy PolicyOf(const etcdserverpb::AuthStatusRequest&) {
  return {.access = Access::kAnybodyKnown};
}
inline Policy PolicyOf(const conclavepb::CallerRequest&) {
  return {.access = Access::kAnybodyKnown, .learner = true};
}
inline Policy PolicyOf(const etcdserverpb::AuthenticateRequest&) {
  return {.access = Access::kAnybody, .fenced = true};
}
inline Policy PolicyOf(const etcdserverpb::AuthUserGetRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const etcdserverpb::AuthRoleGetRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const etcdserverpb::AuthEnableRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthDisableRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserAddRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserListRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserDeleteRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserChangePasswordRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserGrantRoleRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthUserRevokeRoleRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthRoleAddRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthRoleListRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthRoleDeleteRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthRoleGrantPermissionRequest&) { return {}; }
inline Policy PolicyOf(const etcdserverpb::AuthRoleRevokePermissionRequest&) { return {}; }

// ---- Streams, when they begin; each of their messages is judged by itself. ----
// The Watch service checks the quarantine itself.
inline Policy PolicyOf(const etcdserverpb::WatchRequest&) {
  return {.access = Access::kAnybody, .fenced = true};
}
inline Policy PolicyOf(const etcdserverpb::LeaseKeepAliveRequest&) {
  return {.access = Access::kAnybody, .fenced = true};
}

// ---- Locks and elections: what they ask of other services for their caller is judged there
// (inner_call.h). ----
inline Policy PolicyOf(const v3lockpb::LockRequest&) { return {.access = Access::kAnybody}; }
inline Policy PolicyOf(const v3lockpb::UnlockRequest&) { return {.access = Access::kAnybody}; }
inline Policy PolicyOf(const v3electionpb::CampaignRequest&) {
  return {.access = Access::kAnybody};
}
inline Policy PolicyOf(const v3electionpb::ProclaimRequest&) {
  return {.access = Access::kAnybody};
}
inline Policy PolicyOf(const v3electionpb::LeaderRequest&) { return {.access = Access::kAnybody}; }
inline Policy PolicyOf(const v3electionpb::ResignRequest&) { return {.access = Access::kAnybody}; }

// ---- Configurations: their keys are authorized by the inner calls, too. ----
inline Policy PolicyOf(const conclavepb::ConfigurationGetRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const conclavepb::ConfigurationListRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const conclavepb::ConfigurationHistoryRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const conclavepb::ConfigurationInstancesRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const conclavepb::ConfigurationPublishRequest&) {
  return {.access = Access::kUser};
}
inline Policy PolicyOf(const conclavepb::ConfigurationRollbackRequest&) {
  return {.access = Access::kUser};
}

// ---- Feature flags: the KV service authorizes the read. ----
inline Policy PolicyOf(const conclavepb::FlagsEvaluateRequest&) {
  return {.access = Access::kUser};
}

// ---- About the program and not its state. ----
inline Policy PolicyOf(const grpc::health::v1::HealthCheckRequest&) {
  return {.access = Access::kAnybody};
}
inline Policy PolicyOf(const grpc::health::v1::HealthListRequest&) {
  return {.access = Access::kAnybody};
}
inline Policy PolicyOf(const conclavepb::ConfigurationCheckRequest&) {
  return {.access = Access::kUser, .learner = true, .fenced = true};
}
inline Policy PolicyOf(const conclavepb::ConfigurationMaskRequest&) {
  return {.access = Access::kUser, .learner = true, .fenced = true};
}
inline Policy PolicyOf(const conclavepb::FeaturesRequest&) {
  return {.access = Access::kAnybody, .learner = true, .fenced = true, .leaderless = true};
}

// Returns the error for a call to a cluster that has not had all its voters yet.
absl::Status ErrForming(Node& node);

// Returns the error of a member for which Node::stalled is true.
absl::Status ErrStalled();

// Returns false, after ending the call with the reason, if this member does not serve such a call.
bool CheckServed(const ApiContext& context, const CallRef& call, const Policy& policy);
// Likewise, but checks only whether this member is quarantined.
bool CheckNotFenced(const ApiContext& context, const CallRef& call);

// False, with the call ended by ResourceExhausted, if its user, certificate, address or method has
// asked for too much lately (docs/operations/security.md).
bool CheckRate(const ApiContext& context, const CallRef& call, std::string_view method,
               size_t bytes);
// Counts a message of an open stream against the rate limits. Returns ResourceExhausted if it is
// over a limit. With `bytes_only`, the message belongs to a request that CheckRate has counted.
absl::Status CountMessage(const ApiContext& context, Call& call, std::string_view method,
                          size_t bytes, bool bytes_only = false);

// Whether users are asked for at all.
bool AsksForUsers(const ApiContext& context);

// ---- Judging, as of this moment; OK while users are not asked for. Each finds out who calls. ----

absl::Status Judge(const ApiContext& context, Call& call, Access access);
absl::Status JudgeKeys(const ApiContext& context, Call& call, const kv::RequestKeys& keys);
// Whether the caller may read all of these keys; OK if there are none.
absl::Status JudgeReads(const ApiContext& context, Call& call,
                        const google::protobuf::RepeatedPtrField<std::string>& keys);
// Whether the caller may write the keys that hang on the lease, which renewing it keeps.
absl::Status JudgeLease(const ApiContext& context, Call& call, int64_t lease);

// ---- Authorizing an open stream again. A token that has expired since does not matter. ----

// Returns an error if the stream has no user, or if the user's password has changed or the user has
// been replaced since it authenticated.
absl::Status ReauthorizeUser(const ApiContext& context, Call& call);
// Also returns ErrPermissionDenied if the user may not read all of `keys`.
absl::Status ReauthorizeRead(const ApiContext& context, Call& call, const kv::KeySpan& keys);

template <typename Request>
concept HasKeys = requires(const Request& request) {
  kv::KeysOf(request);
};

template <typename Request>
absl::Status JudgeRequest(const ApiContext& context, Call& call, const Request& request) {
  if (!AsksForUsers(context)) return absl::OkStatus();
  if constexpr (HasKeys<Request>) {
    return JudgeKeys(context, call, kv::KeysOf(request));
  } else {
    return Judge(context, call, PolicyOf(request).access);
  }
}

// After `judge` has said `refusal`: asks it again after a linearizable read, as it may only be this
// member that does not know yet, and runs `then` with the answer, if the call is still open.
void JudgeAgain(const ApiContext& context, const CallRef& call, const absl::Status& refusal,
                absl::AnyInvocable<absl::Status()> judge,
                absl::AnyInvocable<void(const absl::Status&)> then);

}  // namespace conclave::server
