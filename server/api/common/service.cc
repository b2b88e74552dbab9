#include "server/api/common/service.h"

#include <fmt/format.h>

#include <string>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/command.h"
#include "kvstore/errors.h"
#include "kvstore/kv_encoding.h"
#include "server/api/common/leader_guard.h"
#include "server/limits/request_elements.h"
#include "server/stages/pressure_compactor.h"

namespace conclave::server {

absl::Status ParseWithinLimits(std::string_view bytes, google::protobuf::Message& request,
                               size_t max_txn_ops) {
  absl::Status status = CheckElementCount(request, bytes, max_txn_ops);
  if (!status.ok()) return status;
  if (kv::ParseNested(bytes, kv::kNestedInRequestMax, request)) return absl::OkStatus();
  return absl::InternalError(fmt::format(
      "grpc: error unmarshalling request: malformed {}, or more than {} levels of nested messages",
      request.GetTypeName(), kv::kNestedInRequestMax));
}

bool ParseRequest(const CallRef& call, std::string_view bytes, google::protobuf::Message& request,
                  size_t max_txn_ops) {
  const absl::Status status = ParseWithinLimits(bytes, request, max_txn_ops);
  if (!status.ok()) call->Finish(status);
  return status.ok();
}

namespace {

bool WantsLeader(const Call& call) { return call.Metadata("hasleader") == "true"; }

}  // namespace

bool CheckLeader(const ApiContext& context, const CallRef& call) {
  if (context.node->role().leader != raft::kNoNode || !WantsLeader(*call)) return true;
  call->Finish(kv::ErrNoLeader());
  return false;
}

void GuardLeader(const ApiContext& context, const CallRef& call) {
  if (WantsLeader(*call)) context.leader_guard->Watch(call);
}

std::string WithoutPatch(const std::string& version) {
  return version.substr(0, version.rfind('.')) + ".0";
}

absl::Status CheckSize(const ApiContext& context, std::string_view request) {
  if (request.size() + kv::kCommandHeaderBytes <= context.options->max_request_bytes) {
    return absl::OkStatus();
  }
  return kv::ErrRequestTooLarge();
}

void AppendHeader(const ApiContext& context, int64_t revision, std::string& response) {
  const Node& node = *context.node;
  kv::AppendResponseHeader({.cluster_id = node.options().cluster_id,
                            .member_id = node.id().value(),
                            .revision = revision,
                            .raft_term = node.role().term.value()},
                           response);
}

absl::Status AnswerNotMade(int64_t revision) {
  return absl::ResourceExhaustedError(fmt::format(
      "the request was applied at revision {}, but its response is too large to send", revision));
}

absl::StatusOr<kv::RequestIdentity> IdentityOf(const Call& call, std::string_view as_sent) {
  const std::optional<std::string_view> id = call.Metadata(kv::kRequestIdMetadata);
  if (!id) return kv::RequestIdentity();
  if (!kv::IsRequestId(*id)) return kv::ErrBadRequestId();
  return kv::RequestIdentity{.id = *id, .fingerprint = kv::FingerprintOf(as_sent)};
}

absl::Status CheckQuota(const ApiContext& context, const Policy& policy) {
  if (policy.space == 0 || context.node->space().HasRoomFor(policy.space)) return absl::OkStatus();
  SIM_REACHED("api.space.over_quota");
  return kv::ErrNoSpace();
}

absl::Status CheckSourceRevision(const ApiContext& context, const Policy& policy,
                                 const etcdserverpb::TxnRequest& request) {
  if (policy.space == 0 || request.failure_size() != 1) return absl::OkStatus();
  const etcdserverpb::RangeRequest& source = request.failure(0).request_range();
  const PressureCompactor& pressure = context.node->pressure();
  const bool endangers = source.count_only() && source.revision() > 0 &&
                         pressure.WouldEndanger(source.revision(), policy.space);
  if (!endangers) return absl::OkStatus();
  // Clients retry after this error, whereas ErrNoSpace makes the user raise the quota.
  return pressure.IsMakingSpace() ? kv::ErrTooManyRequests() : kv::ErrNoSpace();
}

absl::Status CheckAlarms(const ApiContext& context, const Policy& policy) {
  const kv::Store& store = context.node->store();
  if (policy.space != 0 && IsOutOfSpace(store) && !SEEDED_BUG(kPutWithoutSpace)) {
    SIM_REACHED("api.space.refused");
    return kv::ErrNoSpace();
  }
  return policy.writes && store.IsCorrupt() ? kv::ErrCorrupt() : absl::OkStatus();
}

}  // namespace conclave::server
