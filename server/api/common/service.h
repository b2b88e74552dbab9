// What the services of the etcd API share: the node they stand on, the limits, and the few steps
// that every method takes. Services are transport-agnostic: they see Calls (server/rpc/call.h), so
// a simulation enters here. On the raft lane, which is also the I/O lane today.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/command.h"
#include "kvstore/store.h"
#include "kvstore/validate.h"
#include "server/api/common/admission.h"
#include "server/api/common/audited_call.h"
#include "server/api/common/range_reply.h"
#include "server/limits/prefix_quotas.h"
#include "server/rpc/call.h"
#include "server/rpc/dispatch.h"
#include "server/rpc/reply_account.h"
#include "server/rpc/reply_budget.h"
#include "server/stages/node.h"

namespace conclave::server {

class AuditLog;
class Authentication;
class Autopilot;
class ClientRedirect;
class LeaderGuard;
class LeaseKeeper;
class LeaseLimit;
class MemberStatuses;
class PeerFeatures;
class Queues;
class RateLimits;
class WorkQueue;
class MemberKeeper;

// Of Maintenance/Snapshot (snapshot_service.cc).
struct SnapshotOptions {
  size_t served_max = 2;  // at a time
  size_t piece_bytes = 256 << 10;
  uint64_t bytes_per_second = 0;  // a limit for each, besides TransferPace; 0 is none
  // Grows with the size of the store (raft/replica/transfer_limits.h).
  Duration age_max = Seconds(3600);
};

struct ApiOptions {
  size_t max_txn_ops = 128;
  size_t max_request_bytes = 1536 << 10;  // of what is replicated
  std::string reported_version = "3.6.14";
  size_t max_response_bytes = INT32_MAX;  // of a long range: no message of Protobuf's is longer
  RangeReplyOptions ranges = {};
  SnapshotOptions snapshots = {};
  int64_t quota_bytes = int64_t{2} << 30;
};

// Shared by all services; nothing is owned.
struct ApiContext {
  Node* node = nullptr;
  LeaderGuard* leader_guard = nullptr;
  ClientRedirect* client_redirect = nullptr;
  LeaseKeeper* lease_keeper = nullptr;
  LeaseLimit* lease_limit = nullptr;
  PrefixQuotas* quotas = nullptr;
  MemberKeeper* member_keeper = nullptr;
  Autopilot* autopilot = nullptr;
  MemberStatuses* member_statuses = nullptr;
  ReplyBudget* reply_budget = nullptr;
  Authentication* authentication = nullptr;
  PeerFeatures* peer_features = nullptr;
  Queues* queues = nullptr;
  WorkQueue* config_checks = nullptr;
  const DispatchTable* inner_methods = nullptr;  // what services ask each other (inner_call.h)
  RateLimits* rate_limits = nullptr;             // null: there are none
  AuditLog* audit_log = nullptr;                 // likewise
  const ApiOptions* options = nullptr;
};

// Parses `bytes` into `request`; on failure ends the call with Internal, as grpc does, and returns
// false. A request with too many elements fails as in CheckElementCount. Only transactions need
// `max_txn_ops`.
bool ParseRequest(const CallRef& call, std::string_view bytes, google::protobuf::Message& request,
                  size_t max_txn_ops = 0);
// Parses `bytes` into `request`, and returns the error with which ParseRequest would end the call.
absl::Status ParseWithinLimits(std::string_view bytes, google::protobuf::Message& request,
                               size_t max_txn_ops);

// Of a unary call: false, with the call ended by ErrNoLeader, if the client asked for a leader
// (metadata "hasleader") and none is known.
bool CheckLeader(const ApiContext& context, const CallRef& call);
// Of a stream: if the client asked for a leader, it ends once none has been known for a while
// (leader_guard.h).
void GuardLeader(const ApiContext& context, const CallRef& call);

// The cluster's and the storage's version have no patch level: 3.6.14 is 3.6.0 there.
std::string WithoutPatch(const std::string& version);

// ErrRequestTooLarge if a request that is to be replicated is over its bound.
absl::Status CheckSize(const ApiContext& context, std::string_view request);

// Returns ErrNoSpace if the request would take the store over its quota.
absl::Status CheckQuota(const ApiContext& context, const Policy& policy);
// Returns ErrNoSpace if the request grows the store while a member is out of space, or ErrCorrupt
// if it writes during a CORRUPT alarm that names no diverged member. This keeps such requests out
// of the log. Applying a request checks the alarms again, and has the final say.
absl::Status CheckAlarms(const ApiContext& context, const Policy& policy);

// The identity that the client has given this write, `as_sent` its bytes; none if it did not.
// ErrBadRequestId. Points into the call.
absl::StatusOr<kv::RequestIdentity> IdentityOf(const Call& call, std::string_view as_sent);

// Begins the bytes of a response, whatever its type, with the header, its field 1.
void AppendHeader(const ApiContext& context, int64_t revision, std::string& response);

// Of a write that was carried out as of this revision, but whose answer has grown too large
// meanwhile (kv::ApplyResult::whole).
absl::Status AnswerNotMade(int64_t revision);

// Replicates `request` for the call's principal, and answers with the response type `R` of the
// result, its header filled. Keeps `grant` and `ticket` until then.
template <typename R>
void ProposeAndReply(const ApiContext& context, const CallRef& call, kv::CommandKind kind,
                     std::string_view request, const kv::RequestIdentity& identity = {},
                     const std::shared_ptr<ReplyAccount>& grant = nullptr,
                     const QuotaTicket& ticket = nullptr) {
  if (absl::Status status = CheckSize(context, request); !status.ok()) return call->Finish(status);
  Node* node = context.node;
  node->Propose(
      kind, request,
      [node, call, grant, ticket](kv::ApplyResult&& result) {
        if (grant != nullptr) grant->Release();
        if (!result.status.ok()) return call->Finish(result.status);
        R& response = std::get<R>(result.response);
        call->NoteResult(response);
        if (!result.whole) return call->Finish(AnswerNotMade(response.header().revision()));
        node->FillHeader(response.mutable_header());
        call->Reply(response);
      },
      identity, call->principal());
}

// Likewise, of a kind that takes an identity, with the call's. `as_sent` is what the client sent,
// which most requests are still.
template <typename R>
void ProposeOnceAndReply(const ApiContext& context, const CallRef& call, kv::CommandKind kind,
                         std::string_view request, std::string_view as_sent,
                         const QuotaTicket& ticket = nullptr) {
  const absl::StatusOr<kv::RequestIdentity> identity = IdentityOf(*call, as_sent);
  if (!identity.ok()) return call->Finish(identity.status());
  ProposeAndReply<R>(context, call, kind, request, *identity, nullptr, ticket);
}

// Returns ErrNoSpace if the transaction copies from a revision that its puts would get compacted.
// Such a transaction's only failure operation counts keys at that revision.
absl::Status CheckSourceRevision(const ApiContext& context, const Policy& policy,
                                 const etcdserverpb::TxnRequest& request);

// What is wrong with a request of its kind, whoever sends it.
template <typename Request>
absl::Status CheckForm(const ApiContext& context, const Request& request) {
  if constexpr (std::is_same_v<Request, etcdserverpb::TxnRequest>) {
    return kv::Validate(request, kv::KeysOf(request), context.options->max_txn_ops);
  } else if constexpr (HasKeys<Request>) {
    return kv::Validate(request);
  } else {
    return absl::OkStatus();
  }
}

// Calls `handle` if the request is valid and the store can take it, or ends the call. The order of
// the errors is etcd's (etcd-v3-behaviour.md sections 3.4, 10.3 and 10.4).
template <typename Request, typename Handle>
void HandleIfValid(const ApiContext& context, const CallRef& call, const Policy& policy,
                   Request& request, std::string_view bytes, const Handle& handle) {
  absl::Status status;
  if constexpr (std::is_same_v<Request, etcdserverpb::TxnRequest>) {
    // This comes first, because a request that exceeds the quota starts a compaction.
    status = CheckSourceRevision(context, policy, request);
  }
  if (status.ok()) status = CheckQuota(context, policy);
  if (status.ok()) status = CheckForm(context, request);
  if constexpr (std::is_same_v<Request, etcdserverpb::CompactionRequest>) {
    if (status.ok()) status = CheckSize(context, bytes);
  }
  if (status.ok()) status = CheckAlarms(context, policy);
  if (!status.ok()) return call->Finish(status);
  handle(context, call, request, bytes);
}

// Goes on with HandleIfValid if the caller may do this, now or after a linearizable read, or ends
// the call.
template <typename Request, typename Handle>
void HandleIfAllowed(const ApiContext& context, const CallRef& call, const Policy& policy,
                     Request& request, std::string_view bytes, const Handle& handle) {
  if (!AsksForUsers(context)) return HandleIfValid(context, call, policy, request, bytes, handle);
  absl::Status status = CheckForm(context, request);
  if (!status.ok()) return call->Finish(status);
  status = JudgeRequest(context, *call, request);
  if (status.ok()) return HandleIfValid(context, call, policy, request, bytes, handle);
  const auto kept = std::make_shared<Request>(std::move(request));
  JudgeAgain(
      context, call, status, [context, call, kept] { return JudgeRequest(context, *call, *kept); },
      [context, call, policy, kept, bytes = std::string(bytes),
       handle](const absl::Status& verdict) {
        if (!verdict.ok()) return call->Finish(verdict);
        HandleIfValid(context, call, policy, *kept, bytes, handle);
      });
}

// The call to go on with: one whose outcome is written down if there is an audit log. Health checks
// come all the time and concern nobody's keys.
template <typename Request>
CallRef Audited(const ApiContext& context, const CallRef& call, const std::string& path,
                std::string_view bytes) {
  if (context.audit_log == nullptr) return call;
  if constexpr (std::is_same_v<Request, grpc::health::v1::HealthCheckRequest>) return call;
  if constexpr (std::is_same_v<Request, grpc::health::v1::HealthListRequest>) return call;
  const auto parse = [bytes = std::string(bytes), ops = context.options->max_txn_ops]() {
    auto request = std::make_unique<Request>();
    return ParseWithinLimits(bytes, *request, ops).ok() ? std::move(request) : nullptr;
  };
  return std::make_shared<AuditedCall>(context.audit_log, context.node->lane(), call, path, parse);
}

// Registers a unary method whose request is `Request`: parses it, lets it in if its policy allows
// that (admission.h), then calls `handle`.
template <typename Request, typename Handle>
void AddUnary(DispatchTable& table, std::string path, const ApiContext& context, Handle handle) {
  table.Add({.path = path,
             .kind = MethodKind::kUnary,
             .on_request =
                 [context, path, handle](const CallRef& from, std::string_view bytes) {
                   const CallRef call = Audited<Request>(context, from, path, bytes);
                   if (!CheckRate(context, call, path, bytes.size())) return;
                   Request request;
                   if (!ParseRequest(call, bytes, request, context.options->max_txn_ops)) return;
                   const Policy policy = PolicyOf(request);
                   if (!CheckServed(context, call, policy)) return;
                   call->SetMeter(context.reply_budget, from);
                   if (!policy.leaderless && !CheckLeader(context, call)) return;
                   HandleIfAllowed(context, call, policy, request, bytes, handle);
                 },
             .on_start = nullptr,
             .has_policy = true});
}

// Likewise a method that answers with a stream. No learner serves one of keys.
template <typename Request, typename Handle>
void AddServerStream(DispatchTable& table, std::string path, const ApiContext& context,
                     Handle handle) {
  table.Add({.path = path,
             .kind = MethodKind::kServerStream,
             .on_request =
                 [context, path, handle](const CallRef& from, std::string_view bytes) {
                   const CallRef call = Audited<Request>(context, from, path, bytes);
                   if (!CheckRate(context, call, path, bytes.size())) return;
                   Request request;
                   if (!ParseRequest(call, bytes, request)) return;
                   Policy policy = PolicyOf(request);
                   if constexpr (HasKeys<Request>) policy.learner = false;
                   if (!CheckServed(context, call, policy)) return;
                   GuardLeader(context, call);
                   HandleIfAllowed(context, call, policy, request, bytes, handle);
                 },
             .on_start = nullptr,
             .has_policy = true});
}

// Likewise one with streams both ways, whose messages are `Request`s: `begin` sets the handler,
// which has each message judged.
template <typename Request, typename Begin>
void AddStream(DispatchTable& table, std::string path, const ApiContext& context, Begin begin) {
  table.Add({.path = path,
             .kind = MethodKind::kBidirectional,
             .on_request = nullptr,
             .on_start =
                 [context, path, begin](const CallRef& call) {
                   if (!CheckRate(context, call, path, 0)) return;
                   if (!CheckServed(context, call, PolicyOf(Request()))) return;
                   GuardLeader(context, call);
                   begin(context, call);
                 },
             .has_policy = true});
}

// One function per service; each adds its methods.
void AddKvService(DispatchTable& table, const ApiContext& context);
void AddLeaseService(DispatchTable& table, const ApiContext& context);
void AddWatchService(DispatchTable& table, const ApiContext& context);
void AddClusterService(DispatchTable& table, const ApiContext& context);
void AddMaintenanceService(DispatchTable& table, const ApiContext& context);
void AddSnapshotService(DispatchTable& table, const ApiContext& context);
void AddAuthService(DispatchTable& table, const ApiContext& context);
void AddHealthService(DispatchTable& table, const ApiContext& context);
void AddFeaturesService(DispatchTable& table, const ApiContext& context);
void AddMembersService(DispatchTable& table, const ApiContext& context);
void AddConfigurationService(DispatchTable& table, const ApiContext& context);
void AddLockService(DispatchTable& table, const ApiContext& context);
void AddElectionService(DispatchTable& table, const ApiContext& context);
// A method of the Maintenance service.
void AddDowngrade(DispatchTable& table, const ApiContext& context);

}  // namespace conclave::server
